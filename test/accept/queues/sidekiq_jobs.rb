# Adds jobs for Sidekiq's workers until its input ends; see test_queues.py.
require 'sidekiq'

if ENV['SENTINELS']
  Sidekiq.redis = { url: 'redis://mymaster', role: :master,
                    sentinels: JSON.parse(ENV['SENTINELS'], symbolize_names: true),
                    reconnect_attempts: 100, reconnect_delay: 0.1, reconnect_delay_max: 0.2 }
end

class Work
  include Sidekiq::Worker

  def perform(number)
    $stdout.syswrite("done #{number}\n")
  end
end

if $PROGRAM_NAME == __FILE__
  number = 0
  until $stdin.wait_readable(0.01)
    Work.perform_async(number)
    $stdout.syswrite("added #{number}\n")
    number += 1
  end
end
