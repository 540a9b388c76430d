# Rails' cache, Rack's sessions and Sidekiq's jobs. test_cache.py says what it prints.
# Without expire_after, sessions have no expiry, so volatile-lru leaves them alone.
require "active_support"
require "active_support/cache"
require "rack/mock"
require "rack/session/redis"
require "sidekiq"

$stdout.sync = true
Redis.silence_deprecations = true if Redis.respond_to?(:silence_deprecations=)
Sidekiq.logger.level = Logger::WARN
URL = ENV.fetch("REDIS_URL")
PAGE_SIZE = 60_000

class NumberedJob
  include Sidekiq::Worker

  def perform(number)
    puts "done #{number}"
  end
end

def serve
  # Rails hides the errors of its cache unless it is told otherwise.
  cache = ActiveSupport::Cache.lookup_store(
    :redis_cache_store, url: URL, expires_in: 7200, compress: false, read_timeout: 30,
                        write_timeout: 30, error_handler: ->(exception:, **) { raise exception }
  )
  site = lambda do |env|
    user = env["rack.session"]["user"] ||= env["QUERY_STRING"]
    [200, {}, [user]]
  end
  browser = Rack::MockRequest.new(Rack::Session::Redis.new(site, redis_server: URL))
  cookies = []
  check = lambda do |number|
    user = browser.get("/", "HTTP_COOKIE" => cookies[number]).body
    puts "#{user == number.to_s ? 'session' : 'lost'} #{number}"
  end
  until IO.select([$stdin], nil, nil, 0.5)
    number = cookies.size
    2.times { |part| cache.write("rails:page:#{number}:#{part}", Random.bytes(PAGE_SIZE)) }
    cookies << browser.get("/?#{number}")["Set-Cookie"].split(";").first
    NumberedJob.perform_async(number)
    puts "added #{number}"
    earlier = rand(0..number)
    puts cache.read("rails:page:#{earlier}:0") ? "hit" : "miss"
    check.call(earlier)
  end
  cookies.each_index(&check)
  puts "checked"
end

serve unless Sidekiq.server?
