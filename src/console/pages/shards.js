// A page of a sharded cluster shows one shard. This module says so below the header, and links to
// the same view of the other shards.
import { element, fetchJson, isProxied, reachableUrl, shards, show } from './common.js';

const bar = element('nav', { id: 'shard-bar', class: 'tabs', 'aria-label': 'Shards' });

// Returns the URL of a shard's console, or null if this browser cannot reach it.
export function urlOfShard(number, http = shards.all[number]?.http) {
    if (isProxied()) {
        return `${location.origin}/shard/${number}/`;
    }
    const url = reachableUrl(http)?.replace(/\/?$/, '/') ?? null;
    // Servers that share a configuration file may all have the same --http-url.
    return url === new URL('./', location.origin + location.pathname).href ? null : url;
}

// Returns a link to the current view in another shard, or null.
export function linkToShard(number, text) {
    const url = urlOfShard(number);
    const page = location.pathname.replace(/.*\//, '');
    return url === null ? null : element('a', { href: `${url}${page}${location.hash}` }, text);
}

// For titles and summaries: ' in shard 1', or '' without shards.
export const inOwnShard = () => (shards.own === undefined ? '' : ` in shard ${shards.own}`);

function drawShard(_, number) {
    const title = `Shard ${number}`;
    if (number === shards.own) {
        return element('a', { href: location.hash || '#', 'aria-current': 'true' }, title);
    }
    return linkToShard(number, title) ?? element('span', { class: 'quiet' }, title);
}

function showBar() {
    const lacksLinks = shards.all.some((_, at) => at !== shards.own && urlOfShard(at) === null);
    show(bar, shards.all.map(drawShard), element('span', { class: 'quiet' },
        `Activity covers only shard ${shards.own}.`,
        lacksLinks ? ' To reach every shard from here, use kvapp console.' : null));
}

// `session` is the response of /session, or null. `kvapp console` knows the shards even if this
// page's shard is down.
export async function startShards(session) {
    const needsProxy = isProxied() &&
        (session === null || (session.shard !== undefined && session.shards.length === 0));
    const proxy = needsProxy ? await fetchJson('proxy').catch(() => null) : null;
    shards.own = session?.shard ?? proxy?.shard;
    if (shards.own === undefined) {
        return;
    }
    shards.all = proxy?.shard_count ? Array(proxy.shard_count).fill({}) : session.shards;
    document.querySelector('body > header').after(bar);
    addEventListener('hashchange', showBar);
    showBar();
}
