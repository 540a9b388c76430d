// 50 threads share one connection, and together send 10,000 times INCR and 10,000 times EVAL.
// Prints a line for each round: the seconds that this takes in turn, and sorted.

import io.lettuce.core.RedisClient;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.sync.RedisCommands;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.IntPredicate;

public class Main {
    static final int THREADS = 50;
    static final int CALLS = 200;
    static final String ADD = "return redis.call('INCR', KEYS[1])";

    // Each thread makes CALLS calls; `isScript` says of a number which kind it is.
    static double seconds(RedisCommands<String, String> redis, IntPredicate isScript)
            throws InterruptedException {
        List<Thread> threads = new ArrayList<>();
        long begun = System.nanoTime();
        for (int t = 0; t < THREADS; t++) {
            int first = t;
            threads.add(new Thread(() -> {
                for (int i = first; i < first + CALLS; i++) {
                    if (isScript.test(i)) {
                        redis.eval(ADD, ScriptOutputType.INTEGER, "n");
                    } else {
                        redis.incr("n");
                    }
                }
            }));
        }
        threads.forEach(Thread::start);
        for (Thread thread : threads) {
            thread.join();
        }
        return (System.nanoTime() - begun) / 1e9;
    }

    public static void main(String[] arguments) throws InterruptedException {
        RedisClient client = RedisClient.create(System.getenv("REDIS_URL"));
        RedisCommands<String, String> redis = client.connect().sync();
        for (int round = 0; round < 5; round++) {
            redis.del("n");
            double inTurn = seconds(redis, i -> i % 2 == 0) + seconds(redis, i -> i % 2 == 1);
            double sorted = seconds(redis, i -> false) + seconds(redis, i -> true);
            if (Long.parseLong(redis.get("n")) != 4 * THREADS * CALLS) {
                throw new IllegalStateException("the sum is " + redis.get("n"));
            }
            System.out.printf(Locale.ROOT, "%f %f%n", inTurn, sorted);
        }
        client.shutdown();
    }
}
