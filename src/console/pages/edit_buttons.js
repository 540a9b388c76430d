// The buttons that begin an edit. They appear only if the user may run their commands.
//
// The panes are redrawn without replacing their nodes, so a button has no listener of its own. It
// names its action and its subject in attributes, and keys_actions.js handles the click.
import { BLOOM_TYPE, JSON_TYPE, SUGGESTIONS_TYPE, element } from './common.js';
import { ask } from './keys_api.js';
import { firstSession } from './login.js';

const TRANSACTION = ['multi', 'exec', 'kv.fence', 'kv.revision', 'pexpiretime'];
const COPY = ['dump', 'restore'];
const ELEMENT = ['llen', 'lindex', 'lpos'];

// The Redis commands that each action needs besides TRANSACTION.
const NEEDS = {
    editString: ['get', 'set'], rename: ['exists', 'rename'], deleteKey: ['del'],
    expire: ['pexpireat', 'persist'],
    editField: ['hget', 'hpexpiretime', 'hset'], deleteField: ['hget', 'hpexpiretime', 'hdel'],
    addMember: ['sismember', 'sadd'], editMember: ['sismember', 'sadd', 'srem'],
    deleteMember: ['sismember', 'srem'],
    editScore: ['zscore', 'zadd'], deleteScore: ['zscore', 'zrem'],
    addElement: [...ELEMENT, 'lpush', 'rpush'], editElement: [...ELEMENT, 'lset'],
    deleteElement: [...ELEMENT, 'lpop', 'rpop', 'lset', 'lrem'],
    addEntry: ['xrevrange', 'xadd'], deleteEntry: ['xrange', 'xdel'],
    acknowledge: ['xpending', 'xack'], claim: ['xpending', 'xclaim'],
    editJson: ['json.get', 'json.set', 'json.arrlen'],
    deleteJson: ['json.get', 'json.del', 'json.arrlen'],
    appendJson: ['json.get', 'json.arrlen', 'json.arrinsert'],
    addItem: ['bf.add'], editSuggestion: ['ft.sugadd'], deleteSuggestion: ['ft.sugdel'],
    deleteKeys: ['scan', 'del'],
};

// By type: the action that adds to a key, or creates it.
export const ADDING_ACTIONS = {
    string: 'editString', hash: 'editField', list: 'addElement', set: 'addMember',
    zset: 'editScore', stream: 'addEntry', [JSON_TYPE]: 'editJson', [BLOOM_TYPE]: 'addItem',
    [SUGGESTIONS_TYPE]: 'editSuggestion',
};

const COMMANDS = [...new Set([...TRANSACTION, ...COPY, ...Object.values(NEEDS).flat()])];

// What a user may do with one key, or with the keyspace if `key` is undefined.
class Permissions {
    constructor(db, allowed) {
        this.db = db;
        this.allowed = new Set(allowed);
    }

    has(...commands) {
        return commands.every((command) => this.allowed.has(command));
    }

    allows(action) {
        if (action === 'exportKeys') {
            return this.allowed.size > 0;
        }
        if (this.db === 'etcd') {
            return this.has('put');
        }
        return action === 'create' ? Object.values(ADDING_ACTIONS).some((one) => this.allows(one))
            : action in NEEDS && this.has(...TRANSACTION, ...NEEDS[action]);
    }

    // Whether a whole value can be saved and brought back.
    get mayCopy() {
        return this.db === 'etcd' || this.has(...COPY);
    }
}

export const permissions = { ofKeyspace: new Permissions(), ofKey: new Permissions() };

export async function loadPermissions(db, key, signal, commands = COMMANDS) {
    if (!(await firstSession)?.may_edit) {
        return new Permissions();
    }
    const query = db === 'etcd' ? 'get,put' : commands.join(',');
    return new Permissions(db, (await ask('permissions', { db, key, query }, signal)).allowed);
}

// Returns the cluster's time in milliseconds, which decides when keys expire.
export async function loadTime(db) {
    return (await ask('permissions', { db })).time_ms;
}

export function actionButton(title, action, subject = {}, scope = permissions.ofKey) {
    return !scope.allows(action) ? null : element('button', { type: 'button', class: 'action',
        'data-action': action, 'data-subject': JSON.stringify(subject) }, title);
}
