#include "run.h"

static const char directory[] = "data";

void run_begin(struct run *run, struct disk *disk)
{
    run->disk = disk;
    run->io = disk_io(disk);
    scene_init(&run->scene, run->io, directory);
    run->scene.options.segment_size = 4096;
    run->scene.options.cache_size = 0;
    scene_start(&run->scene);
}

bool run_stopped(const struct run *run)
{
    return run->stop_at != 0 && disk_control(run->disk)->started >= run->stop_at;
}

void run_end(struct run *run)
{
    disk_control(run->disk)->hold_writes = false;
    scene_close(&run->scene);
    io_free(run->io);
    disk_free(run->disk);
}

static void turn(struct run *run)
{
    struct disk_control *control = disk_control(run->disk);
    if (control->full_from != 0 && control->started >= control->full_from &&
        ++run->waited == run->patience) {
        control->full_from = 0;
    }
    scene_run_once(&run->scene);
}

bool run_until_opened(struct run *run)
{
    while (!run->scene.opened && !run_stopped(run)) {
        turn(run);
    }
    bool opened = run->scene.opened && run->scene.opened_err == 0;
    if (opened && run->sectors) {
        storage_use_sector_layout(run->scene.storage);
    }
    return opened;
}

bool run_until_stored(struct run *run)
{
    while (run->scene.stored < run->scene.ticket && run->scene.failed_count == 0) {
        if (run_stopped(run)) {
            return false;
        }
        turn(run);
    }
    return run->scene.failed_count == 0;
}

bool run_run_script(struct run *run)
{
    struct scene *scene = &run->scene;
    struct model *model = run->model;
    uint64_t term = model_now(model)->term;
    model_vote(model, scene, term + 1, 7);
    model_flush(model, scene);
    model_append(model, scene, 0);
    model_append(model, scene, 100);
    model_flush(model, scene);
    if (!run_until_stored(run)) {
        return false;
    }
    model_append(model, scene, 900);
    model_append(model, scene, 600);
    model_flush(model, scene);
    model_vote(model, scene, term + 2, 3);
    model_truncate(model, scene, model_now(model)->last);
    model_append(model, scene, 1500);
    model_flush(model, scene);
    if (!run_until_stored(run)) {
        return false;
    }
    model_truncate(model, scene, model_now(model)->last);
    model_flush(model, scene);
    if (!run_until_stored(run)) {
        return false;
    }
    model_append(model, scene, 2000);
    model_append(model, scene, 1000);
    model_append(model, scene, 10);
    model_flush(model, scene);
    return run_until_stored(run);
}

void run_check_found(struct run *before, struct disk *found, struct moment *ret_now)
{
    struct run run = {.model = before->model};
    run_begin(&run, found);
    assert_true(run_until_opened(&run));
    model_check(before->model, &run.scene, before->scene.stored, ret_now);
    run_end(&run);
}
