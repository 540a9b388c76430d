// The page of `kvapp sim --watch`. The server simulates; this page decides which moment is shown.
// At each explanation but the first, time stands still for as long as one needs to read it.

import { element } from './common.js';
import { messagesAt } from './watch_cluster.js';
import { EventList } from './watch_list.js';
import { drawLogs } from './watch_logs.js';
import { openMenu } from './watch_menu.js';
import { Run } from './watch_run.js';
import { Stage } from './watch_stage.js';

const at = (id) => document.getElementById(id);
const isExplanation = (event) => event.kind === 'scene';

// Of a second here, so much passes there.
const BUSY = 0.03; // while messages travel that one wants to read
const ROUTINE = 0.12; // while only heartbeats travel
const QUIET = 0.3;
const LOOK_BACK_US = 15000; // Time stays slow after an event: the disk takes about as long.
const HOLD_AFTER_US = 12000; // So long after an explanation, its messages are in the picture.
const READING_MS_PER_LETTER = 50;
const SEARCH_MAX = 5; // How often more is loaded to find the next event.
const ABOUT_SEED = 'These are the last seconds of the run for this seed.';

const lessMotion = matchMedia('(prefers-reduced-motion: reduce)');
const narrow = matchMedia('(max-width: 56rem)');
const run = new Run();
const list = new EventList(run);
let scenes = [];
let now = 0;
let shown = 0; // events until `now`
let isPlaying = false;
let reading = null; // {ms, leftMs} while time stands still at an explanation
let drawn = null; // `shown` when the texts were drawn

function complain(error) {
    at('answer').textContent = error instanceof TypeError
        ? 'kvapp sim is not responding. Restart it, and open the address that it prints.'
        : error.message;
    play(false);
}

const stage = new Stage(at('picture'), (id, button) => {
    openMenu(at('menu'), run.clusterAfter(shown), id, button,
        (...order) => give(...order).catch(complain));
});

// ---- drawing ----

function drawTexts(cluster) {
    // Another page may have chosen another scene.
    const scene = scenes.find((one) => one.name === run.scene);
    const text = cluster.text || (scene ? '' : ABOUT_SEED);
    if (at('text').textContent !== text) {
        at('text').textContent = text; // A screen reader reads it each time.
    }
    at('scene').value = run.scene;
    at('again').hidden = !scene;
    at('question').textContent = scene?.question ?? '';
    drawLogs(at('table'), cluster);
    list.draw(at('steps'), at('lesson'), shown, stopAt);
}

function draw() {
    const cluster = run.clusterAfter(shown);
    if (drawn !== shown) {
        drawn = shown;
        drawTexts(cluster);
    }
    stage.draw(cluster, now, !lessMotion.matches);
    at('when').min = run.fromUs;
    at('when').max = run.endUs;
    at('when').value = now;
    at('now').textContent = `${(now / 1e6).toFixed(3)} s`;
    at('play').ariaDisabled = isPlaying && !reading;
    at('pause').ariaDisabled = !isPlaying;
    at('play').style.setProperty('--read', reading ? 1 - reading.leftMs / reading.ms : 0);
}

function drawAll() {
    drawn = null;
    draw();
}

// ---- time ----

function moveTo(us) {
    now = Math.max(run.fromUs, Math.min(us, run.endUs));
    shown = run.countUntil(now);
    draw();
}

function play(plays) {
    isPlaying = plays;
    reading = null;
    draw();
}

function stopAt(us) {
    play(false);
    moveTo(us);
}

// Loads the near future, and marks the explanations in it on the time line.
async function load() {
    const count = run.events.length;
    await run.load(now);
    if (run.events.length !== count) {
        drawMarks();
    }
}

function drawMarks() {
    const texts = run.events.filter(isExplanation);
    at('marks').replaceChildren(...texts.map((event) => element('option', { value: event.at })));
}

function pace() {
    const messages = messagesAt(run.clusterAfter(shown), now);
    const recent = run.events.slice(run.countUntil(now - LOOK_BACK_US), shown);
    if (messages.some((message) => !message.isRoutine && message.arrives !== null) ||
        recent.some((event) => list.shows(event))) {
        return BUSY;
    }
    return messages.length > 0 ? ROUTINE : QUIET;
}

// The explanation at which time stands still after `now` and until `us`, or undefined.
function nextHold(us) {
    const first = run.events.find(isExplanation);
    return run.events.slice(run.countUntil(now - HOLD_AFTER_US), run.countUntil(us - HOLD_AFTER_US))
        .find((event) => isExplanation(event) && event !== first);
}

function advance(ms) {
    const until = Math.min(now + ms * 1000 * pace(), run.endUs);
    const explanation = nextHold(until);
    if (explanation ? at('waits').checked : run.hasEnded && until >= run.endUs) {
        isPlaying = false;
    } else if (explanation) {
        const readingMs = explanation.text.length * READING_MS_PER_LETTER;
        reading = { ms: readingMs, leftMs: readingMs };
    }
    moveTo(explanation ? explanation.at + HOLD_AFTER_US : until);
}

let last = performance.now();
function tick(time) {
    const ms = Math.max(0, Math.min(100, time - last)) * Number(at('speed').value);
    last = time;
    if (isPlaying && !at('menu').open) {
        load().catch(complain);
        if (reading) {
            reading = reading.leftMs > ms ? { ...reading, leftMs: reading.leftMs - ms } : null;
            draw();
        } else {
            advance(ms);
        }
    }
    requestAnimationFrame(tick);
}

async function step(direction) {
    play(false);
    let us = list.nextTime(now, direction);
    for (let i = 0; us === undefined && direction > 0 && i < SEARCH_MAX && !run.hasEnded; i++) {
        await run.load(run.endUs);
        us = list.nextTime(now, direction);
    }
    stopAt(us ?? (direction > 0 ? run.endUs : run.fromUs));
}

// ---- what a person wants ----

async function give(verb, server, other) {
    play(false);
    at('answer').textContent = '';
    await run.order(now, verb, server, other);
    drawn = null;
    await load();
    // The order takes effect in the next turn, and no earlier explanation may stop time before it.
    moveTo(run.events.find((event) => event.kind === 'order' && event.at > now)?.at ?? now);
    play(true);
}

// A scene is shown from when all its servers are up.
function findBeginning() {
    const areUp = (_, i) => Object.values(run.clusterAfter(i + 1).servers)
        .every(({ state }) => state === 'up');
    return (run.scene === '' ? run.events[0] : run.events.find(areUp))?.at ?? run.fromUs;
}

// The run moves at once, unless the person wants no motion.
async function showRun() {
    await run.load(0);
    await run.load(run.fromUs);
    drawMarks();
    drawn = null;
    moveTo(findBeginning());
    play(!lessMotion.matches);
}

async function begin() {
    const name = at('scene').value;
    play(false);
    at('answer').textContent = '';
    await run.begin(name);
    shown = 0;
    await showRun();
}

// On controls that use these keys, they keep their usual meaning.
function onKey(event) {
    const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    const isPlain = !event.altKey && !event.ctrlKey && !event.metaKey;
    if (direction && isPlain && !event.target.closest('input, select, dialog')) {
        event.preventDefault();
        step(direction).catch(complain);
    } else if (event.key === ' ' && event.target === document.body) {
        event.preventDefault();
        play(!isPlaying);
    }
}

function addControls() {
    at('scene').replaceChildren(
        element('option', { value: '', hidden: true, disabled: true }, 'A seed'),
        ...scenes.map((scene) => element('option', { value: scene.name }, scene.title)));
    at('scene').addEventListener('change', () => begin().catch(complain));
    at('again').addEventListener('click', () => begin().catch(complain));
    at('play').addEventListener('click', () => play(true));
    at('pause').addEventListener('click', () => play(false));
    at('back').addEventListener('click', () => step(-1).catch(complain));
    at('next').addEventListener('click', () => step(1).catch(complain));
    at('when').addEventListener('input', () => stopAt(Number(at('when').value)));
    at('all').addEventListener('change', () => {
        list.showAll(at('all').checked);
        drawAll();
    });
    at('story').addEventListener('toggle', drawAll);
    document.addEventListener('keydown', onKey);
    new ResizeObserver(() => requestAnimationFrame(drawAll)).observe(at('picture'));
}

async function start() {
    const open = async (path) => (await fetch(path)).json();
    at('waits').checked = lessMotion.matches;
    at('story').open = !narrow.matches;
    narrow.addEventListener('change', () => {
        at('story').open = !narrow.matches;
    });
    [scenes, list.lessons] = await Promise.all([open('scenes'), open('lessons')]);
    addControls();
    await showRun();
    requestAnimationFrame(tick);
}

start().catch(complain);
