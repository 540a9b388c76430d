// The list of what happened, and the explanation of one of these events.

import { element } from './common.js';

const LINES_MAX = 60;

export class EventList {
    constructor(run) {
        this.run = run;
        this.lessons = [];
        this.hasAll = false;
        this.forget();
    }

    forget() {
        this.numbers = []; // of the events that the list has
        this.seen = 0; // events of the run that were looked at
        this.number = null;
    }

    showAll(all) {
        this.hasAll = all;
        this.forget();
    }

    lessonOf(event) {
        return event.kind === 'step' && event.lesson !== null ? this.lessons[event.lesson] : null;
    }

    // Reads of the servers themselves happen all the time, and nobody misses them.
    shows(event) {
        if (event.kind === 'step') {
            const lesson = this.lessonOf(event);
            return this.hasAll || (lesson !== null && lesson.file !== 'src/raft/read_index.c');
        }
        return ['order', 'client', 'end'].includes(event.kind);
    }

    // Looks at the events that are new since the last call.
    update() {
        const { events, number } = this.run;
        if (this.number !== number || this.seen > events.length) {
            this.forget();
            this.number = number;
        }
        for (; this.seen < events.length; this.seen++) {
            if (this.shows(events[this.seen])) {
                this.numbers.push(this.seen);
            }
        }
    }

    nextTime(us, direction) {
        this.update();
        const times = this.numbers.map((number) => this.run.events[number].at);
        return direction > 0
            ? times.find((time) => time > us)
            : times.findLast((time) => time < us);
    }

    // Of what has happened at the last moment, the event that tells most.
    mostTelling(numbers) {
        const { events } = this.run;
        const last = numbers.length > 0 ? events[numbers[numbers.length - 1]].at : 0;
        const latest = numbers.filter((number) => events[number].at === last);
        const explained = latest.filter((number) => this.lessonOf(events[number]));
        return explained.find((number) => !this.lessonOf(events[number]).minor) ?? explained[0] ??
            latest[latest.length - 1];
    }

    drawLesson(place, event) {
        const lesson = event && this.lessonOf(event);
        place.replaceChildren(
            element('p', {}, element('strong', {}, event ? sentenceOf(event) : 'Nothing yet.')),
            lesson ? element('p', {}, lesson.sentence) : '',
            lesson ? element('p', { class: 'where quiet' },
                `Raft ${lesson.section}; here: ${lesson.function}() in ${lesson.file}`) : '');
    }

    // `count`: of the run's events. `onClick` gets the time of a line. The keyboard reaches these
    // times by the arrow keys, so the lines are no stops for the tab key.
    draw(lines, lesson, count, onClick) {
        this.update();
        const numbers = this.numbers.filter((number) => number < count).slice(-LINES_MAX);
        const current = this.mostTelling(numbers);
        const items = [];
        for (const group of groupEqual(numbers, this.run.events)) {
            const event = this.run.events[group[0]];
            const times = group.length > 1 ? ` (${group.length} times)` : '';
            const click = () => onClick(event.at);
            items.push(element('li', { 'aria-current': group.includes(current) && 'true' },
                element('button', { type: 'button', tabindex: -1, click },
                    element('time', {}, (event.at / 1e6).toFixed(3)), sentenceOf(event), times)));
        }
        lines.replaceChildren(...items);
        lines.scrollTop = lines.scrollHeight;
        this.drawLesson(lesson, this.run.events[current]);
    }
}

function sentenceOf(event) {
    return event.kind === 'step' ? `Server ${event.server}: ${event.text}` : event.text;
}

// Lines that say the same one after the other become one.
function groupEqual(numbers, events) {
    const groups = [];
    for (const number of numbers) {
        const group = groups[groups.length - 1];
        if (group && sentenceOf(events[group[0]]) === sentenceOf(events[number])) {
            group.push(number);
        } else {
            groups.push([number]);
        }
    }
    return groups;
}
