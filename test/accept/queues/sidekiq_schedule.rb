# `schedule FIRST COUNT DELAY` adds jobs for Sidekiq's workers; see test_undo.py.
require_relative 'sidekiq_jobs'

$stdout.sync = true
Sidekiq.options[:poll_interval_average] = 1

if $PROGRAM_NAME == __FILE__
  first, count, delay = ARGV.drop(1).map { |word| Integer(word) }
  count.times { |i| Work.perform_in(delay, first + i) }
end
