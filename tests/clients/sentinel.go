// Follows a failover with go-redis v5: writes through the Sentinels on the given ports until the primary is another one.
// Usage: GO111MODULE=off GOPATH=/usr/share/gocode go run sentinel.go PORT…
package main

import (
	"fmt"
	"log"
	"math/rand"
	"os"
	"regexp"
	"time"

	redis "gopkg.in/redis.v5"
)

func main() {
	var sentinels []string
	for _, port := range os.Args[1:] {
		sentinels = append(sentinels, "127.0.0.1:"+port)
	}
	// A connection that is in use when the client hears of a new primary stays open. So all expire, if they pause.
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: sentinels, IdleTimeout: 100 * time.Millisecond,
	})
	port := func() string { return regexp.MustCompile(`tcp_port:\d+`).FindString(client.Info("server").Val()) }
	first := port()
	if first == "" {
		log.Fatal("there is no primary")
	}
	deadline := time.Now().Add(time.Minute)
	for now := first; now == first || now == ""; now = port() {
		if time.Now().After(deadline) {
			log.Fatal("the primary is still the same")
		}
		client.Set("ready:go", 1, 0)
		time.Sleep(time.Duration(rand.Intn(120)) * time.Millisecond)
	}
	if err := client.Set("followed:go", 1, 0).Err(); err != nil {
		log.Fatal(err)
	}
	fmt.Println("all is well")
}
