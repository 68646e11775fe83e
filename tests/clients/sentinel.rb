# Follows a failover with redis-rb: writes through the Sentinels on the given ports until the primary is another one.
require 'redis'

def connect(role)
  password = ENV.fetch('REPRISE_PASSWORD', nil)
  sentinels = ARGV.map { |port| { host: '127.0.0.1', port: port.to_i, password: password } }
  Redis.new(host: 'mymaster', sentinels: sentinels, role: role, password: password)
end

def primary_port
  client = connect(:master)
  client.info('server').fetch('tcp_port')
ensure
  client.close
end

primary = connect(:master)
first = primary_port
abort 'a replica has other data' unless connect(:slave).get('nothing').nil?

deadline = Time.now + 60
loop do
  abort 'the primary is still the same' if Time.now > deadline
  sleep 0.02
  primary.set('ready:ruby', '1')
  break if primary_port != first
rescue Redis::BaseConnectionError
  next
rescue Redis::CommandError => e
  # Before version 5, the library passes on a sentinel's error instead of asking the next one.
  raise unless e.message.start_with?('IDONTKNOW')
end
primary.set('followed:ruby', '1')
puts 'all is well'
