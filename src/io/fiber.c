/*
 * Switches between the caller's stack and the fiber's stack. AddressSanitizer must be told of each
 * switch, since it tracks the current stack.
 */
#include "io/fiber.h"

#include "base/assert.h"
#include "base/memory.h"

#include <stdint.h>
#include <stdlib.h>
#ifndef __x86_64__
#include <ucontext.h>
#endif

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/common_interface_defs.h>
#define LEAVE(notes, stack, size) __sanitizer_start_switch_fiber(notes, stack, size)
#define ARRIVE(notes, stack, size) __sanitizer_finish_switch_fiber(notes, stack, size)
#else
#define LEAVE(notes, stack, size) ((void)(notes), (void)(stack), (void)(size))
#define ARRIVE(notes, stack, size) ((void)(notes), (void)(stack), (void)(size))
#endif

enum {
    GUARD_SIZE = 64 * 1024,       /* below the stack: using it ends the process */
    STACK_SIZE = 8 * 1024 * 1024, /* as main threads have; memory is only taken for what is used */
};

#ifdef __x86_64__
/*
 * fiber_change(&from, to) stores the present stack in `from`, and goes on where the stack `to` was
 * stored. A stack is stored with the registers that a function must preserve on top. Setting a
 * context of the C library instead would take two system calls, for signals, which all stacks of a
 * thread treat alike here.
 */
struct fiber_stack {
    void *top;
};

void fiber_change(struct fiber_stack *from, const struct fiber_stack *to);

__asm__(".text\n"
        ".globl fiber_change\n"
        ".hidden fiber_change\n"
        ".type fiber_change, @function\n"
        "fiber_change:\n"
        "    pushq %rbp\n"
        "    pushq %rbx\n"
        "    pushq %r12\n"
        "    pushq %r13\n"
        "    pushq %r14\n"
        "    pushq %r15\n"
        "    movq %rsp, (%rdi)\n"
        "    movq (%rsi), %rsp\n"
        "    popq %r15\n"
        "    popq %r14\n"
        "    popq %r13\n"
        "    popq %r12\n"
        "    popq %rbx\n"
        "    popq %rbp\n"
        "    ret\n"
        ".size fiber_change, . - fiber_change\n");
#else
struct fiber_stack {
    ucontext_t context;
};

/* This is swapcontext, whose every use the sanitizer warns of, even if it has all notes. */
static void fiber_change(struct fiber_stack *from, const struct fiber_stack *to)
{
    volatile bool is_back = false;
    CHECK(getcontext(&from->context) == 0);
    if (!is_back) {
        is_back = true;
        CHECK(setcontext(&to->context) == 0);
    }
}
#endif

struct fiber {
    struct fiber_stack outside;
    struct fiber_stack inside;
    uint8_t *memory;
    size_t stack_size;
    void (*function)(void *context);
    void *context;
    bool is_running; /* The function has begun and has not returned. */

    /* for the sanitizer */
    void *notes_outside;
    void *notes_inside;
    const void *stack_outside;
    size_t stack_outside_size;
};

static void leave(struct fiber *fiber)
{
    LEAVE(&fiber->notes_inside, fiber->stack_outside, fiber->stack_outside_size);
    fiber_change(&fiber->inside, &fiber->outside);
    ARRIVE(fiber->notes_inside, &fiber->stack_outside, &fiber->stack_outside_size);
}

static void enter(struct fiber *fiber)
{
    LEAVE(&fiber->notes_outside, fiber->memory + GUARD_SIZE, fiber->stack_size);
    fiber_change(&fiber->outside, &fiber->inside);
    ARRIVE(fiber->notes_outside, NULL, NULL);
}

/* Never returns. */
static void run_functions(struct fiber *fiber)
{
    ARRIVE(NULL, &fiber->stack_outside, &fiber->stack_outside_size);
    for (;;) {
        fiber->function(fiber->context);
        fiber->is_running = false;
        leave(fiber);
    }
}

#ifdef __x86_64__
/* The first function on the new stack. The register with the first argument of fiber_change still
 * has its value. */
static void begin(struct fiber_stack *outside)
{
    run_functions(CONTAINER_OF(outside, struct fiber, outside));
}

static void prepare(struct fiber *fiber)
{
    enum { REGISTERS = 6 };
    /* `begin` finds the stack as if it had been called: with a return address, here of nothing. */
    void **top = (void **)(void *)(fiber->memory + GUARD_SIZE + fiber->stack_size) - 2;
    top[0] = (void *)(uintptr_t)begin;
    fiber->inside.top = top - REGISTERS;
}
#else
/* makecontext passes only numbers, so the pointer is in two halves. */
static void begin(unsigned high, unsigned low)
{
    run_functions((struct fiber *)((uintptr_t)high << 32 | low));
}

static void prepare(struct fiber *fiber)
{
    ucontext_t *context = &fiber->inside.context;
    const uint64_t address = (uintptr_t)fiber;
    CHECK(getcontext(context) == 0);
    context->uc_stack.ss_sp = fiber->memory + GUARD_SIZE;
    context->uc_stack.ss_size = fiber->stack_size;
    makecontext(context, (void (*)(void))begin, 2, (unsigned)(address >> 32), (unsigned)address);
}
#endif

struct fiber *fiber_new(void)
{
    return fiber_new_sized(STACK_SIZE);
}

struct fiber *fiber_new_sized(size_t stack_size)
{
    struct fiber *fiber = memory_new(1, sizeof *fiber);
    fiber->stack_size = stack_size;
    while ((fiber->memory = memory_addresses_new(GUARD_SIZE + stack_size)) == NULL) {
        memory_find(stack_size);
    }
    while (!memory_addresses_resize(fiber->memory + GUARD_SIZE, 0, stack_size)) {
        memory_find(stack_size);
    }
    prepare(fiber);
    return fiber;
}

void fiber_free(struct fiber *fiber)
{
    if (fiber != NULL) {
        (void)memory_addresses_resize(fiber->memory + GUARD_SIZE, fiber->stack_size, 0);
        memory_addresses_free(fiber->memory, GUARD_SIZE + fiber->stack_size);
        free(fiber);
    }
}

bool fiber_start(struct fiber *fiber, void (*function)(void *context), void *context)
{
    CHECK(!fiber->is_running);
    fiber->function = function;
    fiber->context = context;
    fiber->is_running = true;
    return fiber_resume(fiber);
}

bool fiber_resume(struct fiber *fiber)
{
    CHECK(fiber->is_running);
    enter(fiber);
    return !fiber->is_running;
}

void fiber_pause(struct fiber *fiber)
{
    leave(fiber);
}
