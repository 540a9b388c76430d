#include "sim/shards/migration/blocking.h"

#include "io/fiber.h"
#include "tools/migrate/migrate.h"

#include <stdio.h>

static void on_line(void *context, enum trace_level level, const char *line)
{
    struct blocking_process *process = context;
    if (process->is_killed) {
        return;
    }
    SIMULATION_TRACE(process->simulation, sim_host_address(process->host), "migrate: %s", line);
    if (level == TRACE_ERROR) {
        (void)snprintf(process->last_error, sizeof process->last_error, "%s", line);
    }
}

static void on_wait(void *context, uint64_t until_us)
{
    struct blocking_process *process = context;
    sim_world_schedule(process->simulation->world, &process->wake, until_us);
    fiber_pause(process->fiber);
    sim_world_cancel(process->simulation->world, &process->wake);
}

static void on_wake(struct sim_event *event)
{
    sim_host_wake(CONTAINER_OF(event, struct blocking_process, wake)->host);
}

static void run_main(void *context)
{
    struct blocking_process *process = context;
    process->has_begun = true;
    CHECK(io_run(process->io, 0) == 0); /* takes the turn that has started the process */
    process->main(process);
}

static void turn(void *context)
{
    struct blocking_process *process = context;
    migrate_redirect(&process->output);
    const bool has_ended = process->has_begun ? fiber_resume(process->fiber)
                                              : fiber_start(process->fiber, run_main, process);
    migrate_redirect(NULL);
    if (has_ended) {
        io_free(process->io);
        process->io = NULL;
    }
}

void blocking_start(struct blocking_process *process)
{
    process->has_begun = process->is_killed = false;
    sim_host_boot(process->host, &process->io);
}

void blocking_kill(void *context)
{
    struct blocking_process *process = context;
    if (blocking_is_up(process)) {
        process->is_killed = true;
        sim_host_crash(process->host, SIM_CRASH_KILL);
        turn(process);
        CHECK(!blocking_is_up(process));
    }
}

void blocking_init(struct blocking_process *process, struct sharded *run,
                   void (*main)(struct blocking_process *process), void (*kill)(void *process))
{
    char address[40];
    (void)snprintf(address, sizeof address, "10.1.12.%zu", run->process_count);
    *process = (struct blocking_process){
        .simulation = &run->simulation,
        .host = sim_host_new(run->simulation.world, address),
        .fiber = fiber_new(),
        .wake.run = on_wake,
        .output = {.sink = on_line, .context = process, .level = TRACE_INFO},
        .main = main,
    };
    sim_host_block_with(process->host, on_wait, process);
    sharded_add_process(run, process->host,
                        (struct process){.turn = turn, .kill = kill, .context = process});
}

void blocking_done(struct blocking_process *process)
{
    CHECK(!blocking_is_up(process));
    fiber_free(process->fiber);
}
