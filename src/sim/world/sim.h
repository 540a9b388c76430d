/*
 * The simulated backend of io.h: machines, disks, clocks and a network in one thread and in virtual
 * time, for tests of whole clusters. The seed decides everything: the same calls give the same run
 * and the same sim_world_hash, with every compiler and build.
 *
 * The world never calls a process. The driver, which is a test or the simulator, steps the world,
 * gets a host whose process has something to do, and lets that process run one turn:
 *
 *     while ((host = sim_world_step(world, until_us)) != NULL) {
 *         kvapp_node_step(node_of(host), 0);        which calls io_run(io_of(host), 0)
 *     }
 *
 * io_run of a simulated io neither waits nor moves the time of the world. All times are virtual
 * microseconds since the world began. All probabilities are in parts per million (ppm).
 */
#ifndef SIM_WORLD_SIM_H
#define SIM_WORLD_SIM_H

#include "base/heap.h"
#include "base/trace.h"
#include "io/io.h"

struct sim_world;
struct sim_host;

enum { SIM_HOSTS_MAX = 49, SIM_PPM = 1000 * 1000, SIM_SECTOR_SIZE = 512 };

/* ---- the world ---- */

struct sim_world *sim_world_new(uint64_t seed);
/*
 * Frees the world. The io of every host must have been freed or cut off (sim_host_crash) before. An
 * io that was cut off can be freed later.
 */
void sim_world_free(struct sim_world *world);

uint64_t sim_world_now(const struct sim_world *world);
/* Returns what a correct wall clock shows. */
uint64_t sim_world_wall_us(const struct sim_world *world);

/*
 * Moves the time until a process has something to do and returns its host. Returns NULL if that
 * does not happen by `until_us`; the time is then `until_us`, unless that is UINT64_MAX.
 */
struct sim_host *sim_world_step(struct sim_world *world, uint64_t until_us);

/* An event of the world, or of the driver, which then embeds this struct. */
struct sim_event {
    struct heap_node node;
    void (*run)(struct sim_event *event);
    bool by_driver; /* an event of the driver */
};

/* Calls event->run from sim_world_step at `at_us`, or immediately if that time has passed. Moves an
 * event that is already scheduled. */
void sim_world_schedule(struct sim_world *world, struct sim_event *event, uint64_t at_us);
/* The same for the time `us` from now. */
void sim_world_schedule_in(struct sim_world *world, struct sim_event *event, uint64_t us);
void sim_world_cancel(struct sim_world *world, struct sim_event *event);
/* Calls trap->run once, after `events` events of the world and before the next one. */
void sim_world_trap(struct sim_world *world, struct sim_event *trap, uint64_t events);

/* Returns a hash of everything that happened so far. Two runs with the same seed have the same hash
 * after every step. */
uint64_t sim_world_hash(const struct sim_world *world);
/* Writes a line with time and host for each event to `trace`, which is borrowed. NULL: none. */
void sim_world_trace(struct sim_world *world, const struct trace *trace);

/* Bytes that a host has just sent. */
struct sim_sent {
    uint64_t connection; /* its number */
    int side;            /* 0: the sender is the one that connected */
    const struct sim_host *from;
    const struct sim_host *to;
    struct slice bytes;
    uint64_t arrival_us; /* UINT64_MAX: the link is blocked, or the other machine is off */
};

/* A passive observer of the traffic between hosts. */
struct sim_observer {
    void (*on_sent)(struct sim_observer *observer, const struct sim_sent *sent);
};

/* The observer is borrowed. NULL: none. */
void sim_world_observe(struct sim_world *world, struct sim_observer *observer);

/* The faults that can happen to processes, with their names in reports. */
#define SIM_FAULTS(FAULT)                                                                          \
    FAULT(POWER_LOSS, "power losses")                                                              \
    FAULT(KILL, "processes killed")                                                                \
    FAULT(PAUSE, "pauses")                                                                         \
    FAULT(CLOCK_RATE, "clock rates changed")                                                       \
    FAULT(CLOCK_JUMP, "wall clock jumps")                                                          \
    FAULT(LINK, "links changed")                                                                   \
    FAULT(LOSS, "segments lost")                                                                   \
    FAULT(CLOG, "connections clogged")                                                             \
    FAULT(BLOCK, "connections stalled by a blocked link")                                          \
    FAULT(LATE, "segments that outlived their sender")                                             \
    FAULT(FRAGMENT, "sends split into segments")                                                   \
    FAULT(CORRUPTION, "segments corrupted")                                                        \
    FAULT(CUT, "connections cut mid-stream")                                                       \
    FAULT(BREAK, "connections timed out")                                                          \
    FAULT(RESET, "connections reset")                                                              \
    FAULT(HALF_OPEN, "connections left half-open")                                                 \
    FAULT(REFUSE, "connects refused")                                                              \
    FAULT(CONNECT_TIMEOUT, "connects timed out")                                                   \
    FAULT(ACCEPT_ERROR, "accept errors")                                                           \
    FAULT(THREAD_OVERTAKEN, "network threads overtaken")                                           \
    FAULT(SPIKE, "disk latency spikes")                                                            \
    FAULT(STALL, "disk stalls")                                                                    \
    FAULT(READ_ERROR, "read errors")                                                               \
    FAULT(WRITE_ERROR, "write errors")                                                             \
    FAULT(SYNC_ERROR, "sync errors")                                                               \
    FAULT(NO_SPACE, "writes to a full disk")                                                       \
    FAULT(LOST_WRITE, "acknowledged writes lost")                                                  \
    FAULT(MISDIRECTED_WRITE, "acknowledged writes misdirected")                                    \
    FAULT(SECTOR_KEPT, "unsynced sectors kept")                                                    \
    FAULT(SECTOR_LOST, "unsynced sectors lost")                                                    \
    FAULT(SECTOR_TORN, "unsynced sectors torn")                                                    \
    FAULT(SECTOR_GARBAGE, "unsynced sectors corrupted")                                            \
    FAULT(SECTOR_RUINED, "physical sectors destroyed")                                             \
    FAULT(NAME_KEPT, "unsynced names kept")                                                        \
    FAULT(NAME_LOST, "unsynced names lost")                                                        \
    FAULT(BIT_ROT, "bits flipped")                                                                 \
    FAULT(BROKEN_PAGE, "unreadable pages")                                                         \
    FAULT(WIPE, "disks wiped")                                                                     \
    FAULT(RESTORE, "old disks restored")

enum sim_fault {
#define SIM_FAULT_NAME(name, words) SIM_FAULT_##name,
    SIM_FAULTS(SIM_FAULT_NAME)
#undef SIM_FAULT_NAME
        SIM_FAULT_COUNT
};

struct sim_counters {
    uint64_t faults[SIM_FAULT_COUNT];
    uint64_t events; /* events of the world and of the driver */
};

const struct sim_counters *sim_world_counters(const struct sim_world *world);
/* Returns the name of a fault for reports. */
const char *sim_fault_words(enum sim_fault fault);

/* ---- hosts ---- */

/*
 * Makes a new machine, which is off and has an empty disk with only "/". It is freed with the
 * world. `address` is an IPv4 address without a port. On each host, "127.0.0.1", "[::1]" and
 * "localhost" mean the host itself.
 */
struct sim_host *sim_host_new(struct sim_world *world, const char *address);

/* Returns 0, 1, 2, … in the order of sim_host_new. */
size_t sim_host_number(const struct sim_host *host);
const char *sim_host_address(const struct sim_host *host);
/* Returns the io of the running process, or NULL. */
struct io *sim_host_io(const struct sim_host *host);

/*
 * Starts a process with the io *ret_io, and switches the machine on if it is off. The host must not
 * have a running process. The process either exits normally, by closing everything and calling
 * io_free, or is ended by sim_host_crash.
 */
void sim_host_boot(struct sim_host *host, struct io **ret_io);

enum sim_crash {
    SIM_CRASH_POWER, /* The machine is off until the next boot. Unsynced data may be lost. */
    SIM_CRASH_KILL,  /* Like kill -9: the connections are closed, but the machine and its page cache
                        stay. */
};

/*
 * Ends the running process. Must not be called from its io_run.
 *
 * The io is then cut off from the world: everything that is in flight or starts later completes
 * with an error, and nothing reaches the disk or the network. Whenever nothing is ready, its io_run
 * moves a private clock to the next timer. So the driver can close the objects of the process in
 * the normal way, at any time, and then free the io.
 */
void sim_host_crash(struct sim_host *host, enum sim_crash crash);
/* Runs an io that was cut off until nothing is left to do, for at most `turns_max` turns. */
void sim_io_drain(struct io *io, unsigned turns_max);

/* Stops the process until `until_us`; UINT64_MAX: until sim_host_resume. Its events wait. */
void sim_host_pause(struct sim_host *host, uint64_t until_us);
void sim_host_resume(struct sim_host *host);
bool sim_host_is_paused(const struct sim_host *host);

/* Returns the world's wall time of the last late arrival from this host, or 0. Bytes are late if
 * they arrive while the sender is paused or after it has closed the connection. A slow link can
 * deliver them long after they were sent. */
uint64_t sim_host_late_arrival_us(const struct sim_host *host);

/* Gives the process a turn now, because the driver called one of its functions, or because it has
 * more to do although nothing is ready. */
void sim_host_wake(struct sim_host *host);
/* Sends SIGTERM or SIGINT to the process. Does nothing if the process does not handle signals. */
void sim_host_signal(struct sim_host *host, int number);

/*
 * For programs that run as a host's process themselves, without a driver. io_run on this host then
 * follows the full contract of io.h: it waits, and advances the time of the world. The turns of
 * other hosts wait until their io_run.
 */
void sim_host_drive_itself(struct sim_host *host);

/*
 * For blocking programs that run in a fiber. When io_run on this host must wait, it calls
 * `on_wait`, which returns in the host's next turn, or after a crash. That turn must come by
 * `until_us`, in the world's time. After a crash, io_run skips the time that it would wait, so that
 * the program can run into its timeouts and free its memory.
 */
void sim_host_block_with(struct sim_host *host, void (*on_wait)(void *context, uint64_t until_us),
                         void *context);

/* Sets the virtual time of one turn (default: 2 to 20). Whatever arrives meanwhile waits for the
 * next turn. */
void sim_host_turn_time(struct sim_host *host, uint32_t min_us, uint32_t max_us);
/* Sets the probability that an accept fails with -EMFILE. It is tried again later. */
void sim_host_accept_errors(struct sim_host *host, uint32_t ppm);

/* Gives a process two network threads, as io_threads_start does. They delay the calls in each
 * direction by up to 10 ms. */
void sim_threads_start(struct io *io);

/* Sets what io_memory returns on this host. By default, memory has no limit. */
void sim_memory_set(struct sim_host *host, const struct io_memory *memory);
/* Makes the host's memory usage track the changes of *allocated, until the next sim_memory_set. */
void sim_memory_follow(struct sim_host *host, const uint64_t *allocated);

/* ---- clocks ---- */

/* Makes both clocks of the host run faster by `ppm`, at least -1,000,000, which stops them. */
void sim_clock_rate(struct sim_host *host, int32_t ppm);
/* Moves the wall clock by `ms`. */
void sim_clock_jump(struct sim_host *host, int64_t ms);

/* ---- the network: one link for each ordered pair of hosts ---- */

struct sim_link {
    uint32_t delay_min_us;
    uint32_t delay_mean_us;
    uint32_t delay_max_us;
    /* Nothing passes: bytes wait until the link is open again, and attempts to connect time out.
     * One blocked direction is enough for that, because TCP needs both to connect. */
    bool blocked;
    /* If a connection waits for a blocked link or a machine that is off, its sender gets -ETIMEDOUT
     * within this time. 0: it waits forever. The receiver notices nothing. */
    uint32_t break_max_us;
    uint32_t loss_ppm; /* the probability that a segment is lost, so that its retransmission arrives
                          later */
    uint32_t clog_ppm; /* the probability that a segment, and everything after it, is delayed */
    uint32_t clog_max_us;  /* the longest such delay */
    uint32_t fragment_ppm; /* the probability that a send arrives in parts */
    uint32_t corrupt_ppm;  /* the probability that a bit of a segment flips */
    uint32_t cut_ppm;      /* the probability that the connection is reset within a segment */
    uint32_t refuse_ppm;   /* the probability that a connection is refused */
};

/* Returns the settings of a link. By default, it has a latency of 50, 120, 2000 us and no
 * faults. */
const struct sim_link *sim_link_get(const struct sim_host *from, const struct sim_host *to);
void sim_link_set(struct sim_host *from, struct sim_host *to, const struct sim_link *link);
/* Whether a lost or clogged segment is still on its way. Retransmissions back off, so it can delay
 * its connection for 15 seconds after the link was repaired. */
bool sim_link_is_late(const struct sim_host *from, const struct sim_host *to);
/* Blocks or opens one direction. All other settings stay. */
void sim_link_block(struct sim_host *from, struct sim_host *to, bool blocked);
/* Resets every connection between two hosts. Both ends notice it. */
void sim_link_reset(struct sim_host *a, struct sim_host *b);
/* Simulates a TCP keepalive timeout: breaks all half-open connections. */
void sim_network_keep_alive(struct sim_world *world);

/* ---- names ---- */

/* Sets the reply of the world's name server for a host name: IP addresses, separated by spaces, the
 * best one first. An empty text removes the name. */
void sim_name_set(struct sim_world *world, const char *host, const char *addresses);
/* Sets how long the name server takes to reply. If `silent` is set, it never replies, and the
 * resolvers of the hosts give up after 20 s. */
void sim_name_server(struct sim_world *world, uint64_t delay_us, bool silent);

/* ---- disks ---- */

struct sim_latency {
    uint32_t min_us;
    uint32_t mean_us;
    uint32_t max_us;
};

struct sim_disk_faults {
    struct sim_latency memory; /* latency of the page cache and of names in memory */
    struct sim_latency device; /* latency of syncs and durable writes */
    uint32_t spike_ppm;        /* the probability that an operation takes longer */
    uint32_t spike_max_us;     /* the longest additional time */
    uint32_t stall_ppm;        /* the probability that an operation stalls the whole disk */
    uint32_t stall_max_us;     /* the longest stall */
    uint32_t read_error_ppm;   /* the probability that a read fails with -EIO */
    uint32_t write_error_ppm;  /* the probability that a write fails with -EIO after a part */
    uint32_t sync_error_ppm;   /* the probability that a sync fails with -EIO; unsynced data then
                                  counts as synced, but may not be on the disk */
    uint32_t lost_write_ppm;   /* the probability that a sync leaves out a page without an error */
    uint32_t misdirect_ppm;    /* the probability that a sync writes a page to a wrong place */
    /* What happens to each unsynced sector at a power loss. With the remaining probability, its new
     * content is lost. */
    uint32_t keep_ppm;
    uint32_t torn_ppm;    /* the changed bytes are a mixture of old, new and random ones */
    uint32_t garbage_ppm; /* the whole sector is random, including synced data next to the changed
                             bytes */
    /* The probability, at a power loss, that a physical sector with unsynced data is damaged: parts
     * of it become random or it cannot be read, even where it was synced. */
    uint32_t ruin_ppm;
    uint32_t sector_size; /* size of a physical sector; a power of two from 512 to 65536 */
    /* True: any subset of the unsynced directory changes survives a power loss. False: only a
     * prefix. */
    bool any_names;
    uint64_t space; /* bytes that files can use; 0: no limit */
};

/* Returns the settings of the disk. By default, it has latencies, keep_ppm 500,000, torn_ppm 50,000
 * and no other faults. */
const struct sim_disk_faults *sim_disk_get(const struct sim_host *host);
/* Changes the settings from now on. A larger `space` ends -ENOSPC. */
void sim_disk_set(struct sim_host *host, const struct sim_disk_faults *faults);

/* Stalls every operation until `until_us`; UINT64_MAX: until the next call; 0: ends the stall. */
void sim_disk_stall(struct sim_host *host, uint64_t until_us);
/* Like sim_disk_stall, but stalls only reads. Writes still reach the page cache and the device.
 * Each of the two functions ends a stall that the other one has started. */
void sim_disk_stall_reads(struct sim_host *host, uint64_t until_us);
bool sim_disk_is_stalled(const struct sim_host *host);

/* Creates a directory and its parents, durably. Returns 0 or a negative errno. */
int sim_disk_make_path(struct sim_host *host, const char *path);

/* Flips one bit (0 to 7) of the byte at `offset`, on the disk and in the page cache. Returns 0,
 * -ENOENT, or -EINVAL if the file is shorter. */
int sim_disk_flip(struct sim_host *host, const char *path, uint64_t offset, unsigned bit);

/* Flips a bit in the first occurrence of these bytes in any file. Returns false if there is
 * none. */
bool sim_disk_flip_bytes(struct sim_host *host, struct slice bytes);

/* Makes the page of 4096 bytes at `offset` unreadable until a part of it is written. Returns the
 * same errors as sim_disk_flip. */
int sim_disk_break(struct sim_host *host, const char *path, uint64_t offset);

/* Whether a file has such a page, which a power failure can also cause. */
bool sim_disk_has_broken_page(struct sim_host *host);

/* Returns how often durable data has been damaged, by flipped bits, lost or misdirected writes, or
 * random data. */
uint64_t sim_disk_damage(const struct sim_host *host);

/* Returns the bytes that files use, as `space` counts them. */
uint64_t sim_disk_used(const struct sim_host *host);

/* Empties the disk. The host must not have a running process. */
void sim_disk_wipe(struct sim_host *host);

/* A copy of the durable data, which the caller frees. */
struct sim_image;
struct sim_image *sim_disk_snapshot(const struct sim_host *host);
void sim_image_free(struct sim_image *image);
/* Restores the disk from the image, which remains usable. The host must not have a running
 * process. */
void sim_disk_restore(struct sim_host *host, const struct sim_image *image);
/* The same file by file, as `cp` does, so that the files get another io_file_id. */
void sim_disk_restore_files(struct sim_host *host, const struct sim_image *image);

#endif
