# Runs jobs through Sidekiq, and checks that each is done once. Also prints what they cost the server.
# Usage: ruby sidekiq.rb PORT [JOBS]
require 'sidekiq'
require 'sidekiq/api'
require 'sidekiq/cli'
require 'sidekiq/launcher'
require 'timeout'

PORT = Integer(ARGV[0])
JOBS = Integer(ARGV.fetch(1, 500))
DONE = Queue.new
FAILED = Set.new

# Fails at its first attempt if it is told to.
class Mail
  include Sidekiq::Worker
  sidekiq_retry_in { 1 }

  def perform(number, _address, fails)
    raise 'on purpose' if fails && FAILED.add?(number)

    DONE << number
  end
end

def check(holds, what)
  return if holds
  puts "failed: #{what}"
  exit 1
end

def cpu_seconds
  Sidekiq.redis { |redis| redis.info('cpu') }.values_at('used_cpu_sys', 'used_cpu_user').sum(&:to_f)
end

Redis.silence_deprecations = true
Redis.sadd_returns_boolean = false
Sidekiq.logger.level = Logger::ERROR
Sidekiq.options.update(queues: ['default'], concurrency: 10, timeout: 5)
Sidekiq.redis = { url: "redis://127.0.0.1:#{PORT}" }
launcher = Sidekiq::Launcher.new(Sidekiq.options)
launcher.run

# One job in ten is scheduled, and one is retried.
before = cpu_seconds
JOBS.times do |n|
  arguments = [n, "user#{n}@example.org", n % 10 == 3]
  n % 10 == 2 ? Mail.perform_in(0.02, *arguments) : Mail.perform_async(*arguments)
end
Timeout.timeout(60 + JOBS / 100) do
  # The poller and the delays of retries would take many seconds.
  until DONE.size >= JOBS
    Sidekiq::Scheduled::Enq.new.enqueue_jobs
    Sidekiq::RetrySet.new.retry_all
    sleep 0.05
  end
end
seconds = cpu_seconds - before

check Sidekiq::ProcessSet.new.size == 1, 'the heartbeat'
launcher.stop
check Array.new(DONE.size) { DONE.pop }.sort == (0...JOBS).to_a, 'each job once'
stats = Sidekiq::Stats.new
left = [stats.enqueued, stats.scheduled_size, stats.retry_size, stats.dead_size, stats.processes_size]
check left.all?(&:zero?), "nothing is left: #{left}"
puts format("%.1f us of the server's CPU time for a job", seconds * 1e6 / JOBS)
puts 'all is well'
