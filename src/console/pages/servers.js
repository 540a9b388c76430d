// Names and addresses single servers, for what belongs to a server rather than to the data. A
// server is {id, shard}; without shards, `shard` is undefined.
import { isProxied, reachableUrl } from './common.js';

export const inShard = (shard) => (shard === undefined ? '' : ` in shard ${shard}`);

export const nameOf = ({ id, shard }) => `node ${id}${inShard(shard)}`;

// Returns the URL of a server's console, or null if this browser cannot reach it. `http` is the URL
// that the server reports.
export function urlOf({ id, shard, http }) {
    return isProxied() ? `${location.origin}/node/${shard ? `${shard}.` : ''}${id}/`
        : reachableUrl(http)?.replace(/\/?$/, '/') ?? null;
}
