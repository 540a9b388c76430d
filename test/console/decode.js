// Runs the key browser's decoders outside a browser: `node decode.js PAGES`. Standard input has a
// JSON list of [base64, size, limit], and standard output gets the list of results.
'use strict';
const { readFileSync } = require('fs');

function cpuSeconds() {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
}

async function main(pages) {
    const { decodeValue, readableBytes } = await import(`${pages}/keys_decode.js`);
    const results = [];
    for (const [base64, size, limit] of JSON.parse(readFileSync(0, 'utf8'))) {
        const bytes = Buffer.from(base64, 'base64').toString('latin1');
        const start = cpuSeconds();
        const decoded = await decodeValue(bytes, size, limit);
        const readable = decoded?.isNotation ? readableBytes(bytes, decoded) : '';
        const seconds = cpuSeconds() - start;
        results.push(decoded && [decoded.layers.join(' '),
            Buffer.from(decoded.bytes, 'latin1').toString('base64'),
            Buffer.from(readable, 'latin1').toString('base64'), decoded.problem ?? '', seconds]);
    }
    process.stdout.write(JSON.stringify(results));
}

main(process.argv[2]);
