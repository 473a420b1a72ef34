# Sends plain, urgent, scheduled and failing jobs, and then checks what Sidekiq's API shows.
require_relative "jobs"
require "sidekiq/api"

# Only new jobs use this proxy. A retry takes two commands, so Sidekiq could lose the job if its proxy died between them.
PRODUCER = Sidekiq::RedisConnection.create(url: ENV.fetch("PRODUCER_URL"), network_timeout: 20)

def send_job(number)
  Sidekiq::Client.via(PRODUCER) { enqueue(number) }
rescue Redis::CannotConnectError, Redis::ConnectionError, Errno::ECONNRESET
  # redis-rb does not wrap the reset of a connection that a dying server has yet to accept.
  sleep 0.1
  retry
end

def enqueue(number)
  case number % 10
  when 0 then PlainJob.perform_in(0.5, number)
  when 1 then FailsOnceJob.perform_async(number)
  when 2, 3 then PlainJob.set(queue: "urgent").perform_async(number)
  else PlainJob.perform_async(number)
  end
end

def await(what)
  1000.times do
    return if yield
    sleep 0.05
  end
  abort "timed out waiting for #{what}"
end

failing = retried = 0
retry_failed = lambda do
  Sidekiq::RetrySet.new.to_a.each do |job|
    job.retry
    retried += 1
  end
end

$stdin.each_line do |line|
  number = Integer(line)
  abort "job #{number} was refused" unless send_job(number)
  journal("sent", number)
  failing += 1 if number % 10 == 1
  retry_failed.call if number % 20 == 0
end

await("every failing job to be retried") do
  retry_failed.call
  retried == failing
end
await("empty queues") { Sidekiq::Stats.new.then { |stats| stats.enqueued + stats.scheduled_size + stats.retry_size == 0 } }
await("the worker's heartbeat") { Sidekiq::ProcessSet.new.map { |process| process["queues"] } == [%w[urgent default]] }
abort "there are dead jobs" unless Sidekiq::DeadSet.new.size == 0

Sidekiq::Queue.new("urgent").clear # a transaction on the queue and the set of queues
abort "the cleared queue is still listed" unless Sidekiq::Queue.all.map(&:name) == %w[default]
