// The run on the server, as far as it is known here: its events, and what each of them leads to.

import { apply, emptyCluster } from './watch_cluster.js';

const AHEAD_US = 1500000; // How much of the future is loaded before it is shown.
const KEPT_EVERY = 250; // One state in so many events is kept, to find any other one from there.

async function ask(path, options = {}) {
    const headers = { Authorization: `Bearer ${location.hash.slice(1)}` };
    const answer = await fetch(path, { ...options, headers });
    if (!answer.ok) {
        throw new Error((await answer.text()).trim());
    }
    return answer;
}

export class Run {
    constructor() {
        this.forget();
    }

    forget() {
        this.number = null;
        this.scene = '';
        this.events = [];
        this.kept = [emptyCluster()];
        this.fromUs = 0;
        this.endUs = 0;
        this.hasEnded = false;
        this.loading = null;
    }

    // Loads what happens until some time after `us`. Calls that come meanwhile wait for the same.
    load(us) {
        if (this.hasEnded || this.endUs >= us + AHEAD_US) {
            return Promise.resolve();
        }
        if (!this.loading) {
            this.loading = this.fetch(us + 2 * AHEAD_US).finally(() => {
                this.loading = null;
            });
        }
        return this.loading;
    }

    async fetch(untilUs) {
        const answer = await ask(`run/${this.events.length}/${Math.round(untilUs)}`);
        const { run, scene, from, events, now, ended } = await answer.json();
        if (this.number !== null && run !== this.number) {
            // Another page has changed the run.
            this.forget();
            this.number = run;
            await this.fetch(untilUs);
            return;
        }
        this.number = run;
        this.scene = scene;
        this.fromUs = from;
        this.endUs = now;
        this.hasEnded = ended;
        for (const event of events) {
            this.events.push(event);
        }
    }

    async begin(scene) {
        await ask(`scene/${scene}`, { method: 'POST' });
        await this.loading?.catch(() => {});
        this.forget();
    }

    // Goes back to `us` and does this there. What had happened afterwards is gone.
    async order(us, verb, server, other) {
        await this.loading?.catch(() => {});
        const at = Math.floor(us);
        await ask(`order/${at}/${verb}/${server}/${other}`, { method: 'POST' });
        this.number = null;
        this.hasEnded = false;
        this.events = this.events.slice(0, this.countUntil(at));
        const kept = Math.floor(this.events.length / KEPT_EVERY) + 1;
        this.kept.length = Math.min(this.kept.length, kept);
        this.endUs = at;
    }

    // How many events have happened until `us`.
    countUntil(us) {
        let low = 0;
        let high = this.events.length;
        while (low < high) {
            const middle = (low + high) >> 1;
            if (this.events[middle].at <= us) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        return low;
    }

    // The cluster after the first `count` events.
    clusterAfter(count) {
        while (this.kept.length <= Math.floor(count / KEPT_EVERY)) {
            const from = (this.kept.length - 1) * KEPT_EVERY;
            const events = this.events.slice(from, from + KEPT_EVERY);
            this.kept.push(events.reduce(apply, this.kept[this.kept.length - 1]));
        }
        const place = Math.floor(count / KEPT_EVERY);
        return this.events.slice(place * KEPT_EVERY, count).reduce(apply, this.kept[place]);
    }
}
