/* The internal interface of the simulated world. */
#ifndef SIM_WORLD_SIM_WORLD_H
#define SIM_WORLD_SIM_WORLD_H

#include "base/assert.h"
#include "base/prng.h"
#include "io/backend.h"
#include "sim/world/sim_disk.h"

/* ---- the world: sim_world.c ---- */

enum { SIM_NAMES_MAX = 16 };

struct sim_host_name {
    char host[64];
    char addresses[256]; /* separated by spaces */
};

struct sim_world {
    uint64_t now_us;
    struct heap events; /* of sim_event.node */
    struct prng chance; /* for the network; disks and processes have their own */
    struct sim_host *hosts[SIM_HOSTS_MAX];
    size_t host_count;
    struct sim_host *next_host;   /* set by the event that gives a process its turn */
    bool timers_may_have_changed; /* the driver's event may have set timers of processes */
    struct sim_event *trap;       /* NULL: none */
    uint64_t trap_at;             /* the number of events after which the trap runs */
    struct list connections;      /* of sim_connection.node */
    uint64_t connection_count;    /* connections created so far */
    uint64_t hash;
    struct sim_counters counters;
    const struct trace *trace;
    struct sim_observer *observer; /* NULL: none */
    struct sim_host_name names[SIM_NAMES_MAX];
    size_t name_count;
    uint64_t name_delay_us;
    bool names_silent;
    struct sim_tls *tls; /* NULL until a process uses TLS */
};

/* Schedules an event of the world; otherwise like sim_world_schedule. */
void sim_schedule(struct sim_world *world, struct sim_event *event, uint64_t at_us);

/* The kinds of records in the hash. Each has two numbers with details. */
enum sim_record {
    SIM_RECORD_BOOT = 1,
    SIM_RECORD_CRASH,
    SIM_RECORD_TURN,
    SIM_RECORD_CONNECT,
    SIM_RECORD_ARRIVAL,
    SIM_RECORD_END,
    SIM_RECORD_FILE,
    SIM_RECORD_FAULT,
};
void sim_note(struct sim_world *world, const struct sim_host *host, enum sim_record record,
              uint64_t a, uint64_t b);
/* Counts a fault and adds it to the trace. */
void sim_fault(struct sim_world *world, const struct sim_host *host, enum sim_fault fault);

/* Adds a line to the trace. Formats nothing if no trace is set. */
#define SIM_TRACE(world, host, ...)                                                                \
    (trace_wanted((world)->trace, TRACE_DEBUG) ? sim_trace((world), (host), __VA_ARGS__) : (void)0)
__attribute__((format(printf, 3, 4))) void
sim_trace(struct sim_world *world, const struct sim_host *host, const char *format, ...);

/* Returns true with this probability. Uses no random number if it is 0. */
bool sim_chance(struct prng *prng, uint32_t ppm);
/* Returns a random time from min_us to max_us, with an exponential distribution that has about this
 * mean. */
uint64_t sim_latency_draw(struct prng *prng, struct sim_latency latency);

/* ---- hosts and their processes: sim_host.c ---- */

struct sim_route { /* from one host to another */
    struct sim_link link;
    struct list parked;     /* of sim_pipe.parked: they wait for the link or the machine */
    uint64_t late_until_us; /* when the last segment that was lost or clogged arrives */
};

/* A reference point for the clocks of a host: at world_us they showed local_us and wall_us. */
struct sim_clock {
    uint64_t world_us;
    uint64_t local_us;
    uint64_t wall_us;
    int32_t rate_ppm;
};

struct sim_host {
    struct sim_world *world;
    size_t number;
    uint32_t ip; /* in host order */
    char address[16];
    bool powered;
    bool drives_itself;
    void (*on_wait)(void *context, uint64_t until_us); /* see sim_host_block_with; or NULL */
    void *wait_context;
    struct sim_io *io; /* NULL: no process */

    /* the next turn */
    struct sim_event turn;
    uint64_t ready_us; /* since when something is ready; UINT64_MAX: nothing is */
    uint64_t busy_until_us;
    uint64_t paused_until_us; /* 0: not paused */
    uint64_t late_arrival_us; /* see sim_host_late_arrival_us */
    bool parked;              /* the turn is due, but another host drives the world */
    uint64_t timer_key;       /* the time of the first timer of the io */
    uint64_t timer_us;        /* that time on the clock of the world */
    uint32_t turn_us_min;
    uint32_t turn_us_max;

    struct io_memory memory;
    const uint64_t *allocated; /* see sim_memory_follow; or NULL */
    uint64_t allocated_before;

    /* the one file that a host can map; it is kept apart from the disk */
    struct buf mapped;
    uint64_t mapped_generation;

    struct sim_clock clock;
    struct prng process_chance; /* for io_random and the length of turns */

    uint16_t next_port;
    uint32_t accept_error_ppm;
    struct sim_route routes[SIM_HOSTS_MAX];

    struct sim_disk disk;
    struct sim_disk_faults disk_faults;
    struct prng disk_chance;
    uint64_t disk_stalled_until_us;
    bool disk_stalls_reads;   /* the stall affects only reads */
    struct list disk_waiting; /* of sim_file_work.held: they wait for the stall to end */
    struct sim_event disk_healed;
};

/* The io of one process. */
struct sim_io {
    struct io io;
    struct sim_host *host; /* NULL: cut off */
    void *mapping;         /* of the process: a copy of host->mapped until the process ends */
    struct list streams;   /* of sim_stream.node */
    struct list connects;  /* of sim_connect.node */
    struct list queries;   /* of sim_query.node */
    struct list listeners; /* of sim_listener.node */
    struct list works;     /* of sim_file_work.node */
    struct list files;     /* of sim_file.node */
    struct io_signal *signal;
    struct io_ready signal_ready;
    bool signal_pending;
    int signal_number;
    uint8_t *receive_buffer;
};

enum { SIM_RECEIVE_SIZE = 64 * 1024 };

static inline struct sim_io *sim_io_of(struct io *io)
{
    return CONTAINER_OF(io, struct sim_io, io);
}

/* Queues a completion and gives the process a turn. */
void sim_ready(struct sim_io *io, struct io_ready *ready, void (*run)(struct io_ready *ready));

/* Reschedules the next turn of every host, because processes set timers without telling the
 * world. */
void sim_hosts_settle(struct sim_world *world);

/* ---- the network: sim_network.c, sim_resolver.c, sim_pipe.c, sim_stream.c ---- */

enum { SIM_PIPE_SIZE = 256 * 1024 };

enum sim_segment_kind { SIM_SEGMENT_BYTES, SIM_SEGMENT_END, SIM_SEGMENT_RESET };

struct sim_segment {
    uint64_t at_us;
    uint32_t size;
    enum sim_segment_kind kind;
};

/* One direction of a connection, with the buffers of sender and receiver. */
struct sim_pipe {
    struct sim_connection *connection;
    struct sim_event arrival; /* the arrival of the first segment */
    struct list parked;       /* in sim_route.parked */
    struct sim_event room;    /* tells a waiting sender that there is space */
    struct sim_segment *segments;
    size_t segment_first;
    size_t segment_count; /* counted from the start of the array */
    size_t segment_capacity;
    uint64_t last_us;
    struct buf bytes; /* from `first` on: bytes that have arrived, then bytes on the way */
    size_t first;
    size_t arrived;
    bool ended; /* the end or a reset was sent, or nothing will be sent any more */
    bool end_arrived;
};

/* pipes[i] leads from side i to side 1 - i. Side 0 started the connection. */
struct sim_connection {
    struct list node;
    uint64_t number;
    struct sim_world *world;
    struct sim_host *hosts[2];
    struct io_address addresses[2];
    struct sim_stream *ends[2]; /* NULL: freed, or not connected yet */
    struct sim_connect *connecting;
    struct sim_pipe pipes[2];
};

struct sim_stream {
    struct io_stream base;
    int side;
    struct list node;
    struct sim_io *io;
    struct sim_connection *connection; /* NULL: cut off or closing */
    int64_t broken;                    /* a negative errno; 0: not broken */
    struct io_receive *receive;
    struct io_ready receive_ready;
    struct io_send *send;
    int64_t send_total;
    int64_t send_result;
    size_t send_part;   /* the next part of the send */
    size_t send_offset; /* offset in the next part */
    struct io_ready send_ready;
    struct io_close *close;
    struct io_ready close_ready;
    bool told_end;
    bool receive_pending; /* receive_ready is queued */
    bool send_pending;
    bool closing;
};

uint64_t sim_route_delay(struct sim_world *world, const struct sim_route *route);

/* sim_network.c */
/* Frees the connection if neither side needs it any more. */
void sim_connection_release(struct sim_connection *connection);
/* Resumes everything that is waiting for the route. */
void sim_route_open(struct sim_world *world, struct sim_route *route);
int sim_listen(struct io *io, const struct io_address *address, struct io_accept *accept,
               struct io_listener **ret_listener);
void sim_connect_start(struct io *io, struct io_connect *connect, const struct io_address *address);
void sim_connect_cancel(struct io *io, struct io_connect *connect);
void sim_network_cut_off(struct sim_io *io, enum sim_crash crash);

/* sim_resolver.c */
int sim_resolve(struct io *io, const char *host_port, struct io_addresses *ret_addresses);
int64_t sim_query_start(struct io *io, struct io_query *query, const char *host_port);
void sim_query_cancel(struct io *io, struct io_query *query);
void sim_queries_cut_off(struct sim_io *io);

/* sim_pipe.c */
void sim_pipe_init(struct sim_pipe *pipe, struct sim_connection *connection);
void sim_pipe_done(struct sim_pipe *pipe);
size_t sim_pipe_room(const struct sim_pipe *pipe);
/* Sends bytes, for which there must be space. A fault of the link may reset the connection within
 * them. */
void sim_pipe_send(struct sim_pipe *pipe, const void *bytes, size_t size);
/* Sends the end of the stream, after all bytes. */
void sim_pipe_end(struct sim_pipe *pipe);
/* Sends a reset, because the sender has ended. A random part of the data on the way arrives before
 * it. */
void sim_pipe_reset(struct sim_pipe *pipe);
/* Sends nothing more, because the sender's machine is off. A random part of the data on the way
 * still arrives. */
void sim_pipe_silence(struct sim_pipe *pipe);
/* Lets data that waited for the route arrive from `at_us` on. */
void sim_pipe_unpark(struct sim_pipe *pipe, uint64_t at_us);
/* Copies the bytes that have arrived and returns their number. */
size_t sim_pipe_take(struct sim_pipe *pipe, void *bytes, size_t size);

/* sim_stream.c */
struct sim_stream *sim_stream_new(struct sim_io *io, struct sim_connection *connection, int side);
/* Queues a receive callback if data, the end or an error waits for one. */
void sim_stream_wake(struct sim_stream *stream);
/* Called when the send buffer has space again. */
void sim_stream_room(struct sim_stream *stream);
/* Breaks the connection for this end, with this error. */
void sim_stream_break(struct sim_stream *stream, int64_t error);
void sim_stream_cut_off(struct sim_stream *stream);
bool sim_stream_is_cut_off(const struct io_stream *stream, uint64_t us);

/* ---- network threads: sim_threads.c ---- */

/* Returns the stream that the owner of a listener gets for a new connection. */
struct io_stream *sim_threads_take(struct sim_io *io, const struct io_accept *accept,
                                   struct io_stream *stream);
/* Delivers all calls in flight in the next turn. */
void sim_threads_hurry(struct sim_io *io);

/* ---- TLS: sim_tls.c ---- */

/* Returns the library context of the world, whose random numbers come from the seed. */
struct ossl_lib_ctx_st *sim_tls_library(struct io *io);
void sim_tls_free(struct sim_tls *tls);

/* ---- files: sim_file.c ---- */

void sim_file_start(struct io *io, struct io_file_op *op, const struct io_file_request *request);
int sim_lock(struct io *io, struct io_file *file);
void sim_forget(struct io *io, struct io_file *file);
uint32_t sim_sector_size(struct io *io, struct io_file *file);
struct io_file_id sim_file_id(struct io *io, struct io_file *file);
void sim_file_close(struct io *io, struct io_file *file);
void sim_files_cut_off(struct sim_io *io);
void sim_files_init(struct sim_host *host);

#endif
