// The undo history. It is in the browser's IndexedDB, so that it survives a reload and can hold the
// keys of a large deletion. An entry belongs to one user of one cluster, and is removed after a
// day, at a logout, or when it has been undone.
//
// An entry is {id, owner, time, db, title, key, undo}: `undo` is the inverse edit, or null. A
// deletion of many keys has their values in numbered chunks instead, and their `count`.
import { UNDO_DATABASE, firstSession } from './login.js';

const LIFETIME_MS = 24 * 60 * 60 * 1000;
const ENTRIES_MAX = 100;

// Gets the event `change`. Its `detail` is the entry, if one was added.
export const changes = new EventTarget();

let opened = null; // a promise of the database

const ownerOf = (session) => JSON.stringify([session?.cluster, session?.user, session?.etcd_user]);
const chunksOf = (id) => IDBKeyRange.bound([id, 0], [id, Infinity]);

function open() {
    return new Promise((resolve, reject) => {
        const request = indexedDB.open(UNDO_DATABASE);
        request.onupgradeneeded = () => {
            request.result.createObjectStore('entries', { keyPath: 'id', autoIncrement: true });
            request.result.createObjectStore('chunks');
        };
        request.onerror = () => reject(request.error);
        request.onsuccess = () => {
            request.result.onversionchange = () => request.result.close(); // for a logout
            resolve(request.result);
        };
    });
}

// Runs `use(entries, chunks)` in a transaction, and returns the result of the request it returns.
async function transact(use) {
    opened = opened ?? open();
    const transaction = (await opened).transaction(['entries', 'chunks'], 'readwrite');
    const request = use(transaction.objectStore('entries'), transaction.objectStore('chunks'));
    return new Promise((resolve, reject) => {
        transaction.oncomplete = () => resolve(request.result);
        transaction.onabort = () => reject(new Error(
            `the browser cannot store the undo history: ${transaction.error?.message}`));
    });
}

function drop(id) {
    return transact((entries, chunks) => {
        chunks.delete(chunksOf(id));
        return entries.delete(id);
    });
}

export async function forget(...ids) {
    await Promise.all(ids.map(drop));
    changes.dispatchEvent(new CustomEvent('change'));
}

// Returns the user's entries, the newest first.
export async function listEntries() {
    const owner = ownerOf(await firstSession);
    const all = (await transact((entries) => entries.getAll())).reverse();
    const isKept = ({ time }, at) => at < ENTRIES_MAX && time > Date.now() - LIFETIME_MS;
    await Promise.all(all.filter((entry, at) => !isKept(entry, at)).map(({ id }) => drop(id)));
    return all.filter((entry, at) => isKept(entry, at) && entry.owner === owner);
}

// Adds or replaces an entry without announcing it, and returns it with its id.
export async function store(entry) {
    const whole = { owner: ownerOf(await firstSession), time: Date.now(), ...entry };
    return { ...whole, id: await transact((entries) => entries.put(whole)) };
}

// The edit has been saved, so a failure here only costs its undo. `undoneId` is the entry that the
// edit has reverted, if any. An undo has an `undo` of its own only if it replaced later writes.
export async function remember(entry, undoneId) {
    let detail = { ...entry, undo: null, count: 0, isUndo: undoneId !== undefined };
    try {
        if (undoneId !== undefined) {
            await drop(undoneId);
        }
        if (entry.undo !== null) {
            const { title } = entry;
            const { isUndo } = detail;
            detail = { ...await store(isUndo ? { ...entry, title: `Undo: ${title}` } : entry),
                title, isUndo };
        }
    } catch ({ message }) {
        detail.problem = message;
    }
    changes.dispatchEvent(new CustomEvent('change', { detail }));
}

export const putChunk = (id, number, items) =>
    transact((entries, chunks) => chunks.put(items, [id, number]));
export const getChunk = (id, number) => transact((entries, chunks) => chunks.get([id, number]));
export const dropChunk = (id, number) => transact((entries, chunks) => chunks.delete([id, number]));

export async function listChunks(id) {
    const keys = await transact((entries, chunks) => chunks.getAllKeys(chunksOf(id)));
    return keys.map(([, number]) => number);
}
