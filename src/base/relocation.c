#include "base/relocation.h"

#include <stdlib.h>
#include <string.h>

enum { ATTEMPTS_MAX = 64 /* for one allocation, so that a step of the caller stays short */ };

void relocation_draw_line(struct relocation *relocation, uint64_t size, uint64_t holes)
{
    relocation->line = relocation->lowest + size;
    relocation->holes = holes;
}

static void hold(struct relocation *relocation, void *memory)
{
    memcpy(memory, &relocation->held, sizeof relocation->held);
    relocation->held = memory;
}

void *relocation_move(struct relocation *relocation, void *memory, size_t size)
{
    const uintptr_t address = (uintptr_t)memory;
    if (relocation->lowest == 0 || address < relocation->lowest) {
        relocation->lowest = address;
    }
    if (relocation->line == 0 || address < relocation->line) {
        return memory;
    }
    for (int attempt = 0; attempt < ATTEMPTS_MAX && relocation->holes >= size; attempt++) {
        void *other = malloc(size);
        if (other == NULL) {
            relocation->holes = 0;
        } else if ((uintptr_t)other < relocation->line) {
            memcpy(other, memory, size);
            hold(relocation, memory);
            return other;
        } else {
            hold(relocation, other);
            relocation->holes -= size;
        }
    }
    return memory;
}

bool relocation_free_step(struct relocation *relocation, size_t count)
{
    for (; count > 0 && relocation->held != NULL; count--) {
        void *memory = relocation->held;
        memcpy(&relocation->held, memory, sizeof relocation->held);
        free(memory);
    }
    return relocation->held == NULL;
}
