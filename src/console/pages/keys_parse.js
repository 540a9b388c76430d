// How the decoders give up on their input. Any other exception from a decoder is a bug.

export class Invalid extends Error {}
export class Incomplete extends Error {} // The rest of the value was not loaded.

export function check(condition) {
    if (!condition) {
        throw new Invalid();
    }
}

// Returns 'complete', 'incomplete' or 'invalid'.
export function outcomeOf(parse) {
    try {
        parse();
        return 'complete';
    } catch (error) {
        if (!(error instanceof Invalid || error instanceof Incomplete)) {
            throw error;
        }
        return error instanceof Invalid ? 'invalid' : 'incomplete';
    }
}
