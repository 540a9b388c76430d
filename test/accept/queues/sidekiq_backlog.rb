# A backlog for Sidekiq, or a large job that fails once; see test_backlogs.py.
require 'digest'
require 'securerandom'
require_relative 'sidekiq_jobs'

$stdout.sync = true # Otherwise a line of Work could land in the middle of a log line.

class Large
  include Sidekiq::Worker

  def perform(text, digest)
    raise 'the first attempt fails' if Sidekiq.redis { |redis| redis.incr('attempts') } == 1
    raise 'the text has changed' if Digest::SHA256.hexdigest(text) != digest

    $stdout.syswrite("done #{text.size}\n")
  end
end

class Padded < Work
  def perform(number, _padding)
    super(number)
  end
end

# Adds jobs of this size until memory is full.
def fill(size)
  0.step do |number|
    Padded.perform_async(number, 'p' * size)
    puts "added #{number}"
  end
rescue Redis::CommandError => e
  raise unless e.message.include?('OOM')
end

if $PROGRAM_NAME == __FILE__
  number = Integer(ARGV[1])
  if ARGV[0] == 'large'
    text = SecureRandom.hex(number / 2)
    Large.perform_async(text, Digest::SHA256.hexdigest(text))
  elsif ARGV[0] == 'fill'
    fill(number)
  else
    number.times.each_slice(1000) do |numbers|
      Sidekiq::Client.push_bulk('class' => Work, 'args' => numbers.zip)
      puts "added #{numbers.first}"
    end
  end
end
