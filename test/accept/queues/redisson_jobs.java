// Schedules a job of Redisson for each number in its input, and has two workers for these jobs.

import java.io.Serializable;
import java.util.Scanner;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RScheduledExecutorService;
import org.redisson.api.WorkerOptions;
import org.redisson.config.Config;

class Main {
    public static class Job implements Runnable, Serializable {
        int number;

        public void run() {
            System.out.println("done " + number);
        }
    }

    static RScheduledExecutorService connect() {
        Config config = new Config();
        config.useSingleServer().setAddress(System.getenv("REDIS_URL"));
        return Redisson.create(config).getExecutorService("jobs");
    }

    public static void main(String[] arguments) {
        connect().registerWorkers(WorkerOptions.defaults().workers(2));
        RScheduledExecutorService scheduler = connect();
        for (Scanner numbers = new Scanner(System.in); numbers.hasNextInt();) {
            Job job = new Job();
            job.number = numbers.nextInt();
            // Longer than an election. Redisson's own threads race if a job is scheduled just
            // when the only other one is due.
            scheduler.schedule(job, 3, TimeUnit.SECONDS);
            System.out.println("added " + job.number);
        }
    }
}
