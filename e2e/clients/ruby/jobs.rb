# A Sidekiq application. ../disturbance.py describes its environment.
require "set"
require "sidekiq"

Redis.silence_deprecations = true # Debian pairs this Sidekiq with a newer redis-rb

Sidekiq.configure_client { |config| config.redis = {url: ENV.fetch("PRODUCER_URL"), network_timeout: 20} }
Sidekiq.configure_server do |config|
  config.redis = {url: ENV.fetch("WORKER_URL"), network_timeout: 20}
  config.options[:poll_interval_average] = 0.2
end

def journal(verb, number)
  File.write(ENV.fetch("JOURNAL"), "#{verb} #{number}\n", mode: "a")
end

class PlainJob
  include Sidekiq::Job

  def perform(number)
    journal("ran", number)
  end
end

class FailsOnceJob
  include Sidekiq::Job
  sidekiq_retry_in { 3600 } # the producer retries it sooner
  FAILED = Set.new

  def perform(number)
    raise "the first attempt fails" if FAILED.add?(number)
    journal("ran", number)
  end
end
