# A Sidekiq application. ../programs.py describes its environment.
require "set"
require "sidekiq"

Redis.silence_deprecations = true # Debian pairs this Sidekiq with a newer redis-rb

Sidekiq.redis = {url: ENV.fetch("WORKER_URL"), network_timeout: 20}
Sidekiq.configure_server { |config| config.options[:poll_interval_average] = 0.2 }

def journal(verb, number)
  File.write(ENV.fetch("JOURNAL"), "#{verb} #{number}\n", mode: "a")
end

class PlainJob
  include Sidekiq::Job

  def perform(number)
    if ENV.key?("JOB_S")
      journal("began", number)
      sleep Float(ENV["JOB_S"])
    end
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
