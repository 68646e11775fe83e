apiVersion: v2
name: reprise
description: Reprise, a Redis-compatible server. As a group that elects its leader, alone, with replicas, with sentinels, or as a cluster.
type: application
version: 0.2.0
appVersion: 0.2.0
kubeVersion: ">=1.23.0-0"
home: https://github.com/reprise-db/reprise
keywords: [redis, valkey, database, cache]
