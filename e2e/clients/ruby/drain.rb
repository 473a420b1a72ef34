# "fill" adds jobs until the database refuses one, and prints their number.
# "drain" lets a worker run all jobs, and prints how many ran.
require "securerandom"
require "sidekiq"
require "sidekiq/api"

Redis.silence_deprecations = true # Debian pairs this Sidekiq with a newer redis-rb
Sidekiq.redis = {url: ENV.fetch("QUEUE_URL"), network_timeout: 20}
MOST_JOBS = 100_000

class LargeJob
  include Sidekiq::Job

  def perform(_text)
    File.write("ran", "x", mode: "a")
  end
end

def fill
  MOST_JOBS.times do |sent|
    LargeJob.perform_async(SecureRandom.hex(2000))
  rescue Redis::CommandError => error
    return sent if error.message.include?("OOM")
    raise
  end
  abort "the database never became full"
end

def drain
  worker = spawn("sidekiq", "--require", __FILE__, "--concurrency", "4", out: :err)
  1200.times do
    break if Sidekiq::Queue.new.size.zero?
    sleep 0.05
  end
  Process.kill("TERM", worker)
  Process.wait(worker)
  File.size("ran")
end

puts({"fill" => method(:fill), "drain" => method(:drain)}.fetch(ARGV[0]).call) unless Sidekiq.server?
