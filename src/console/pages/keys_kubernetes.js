// Decodes the objects that Kubernetes stores in etcd: "k8s\0", and then a protobuf envelope with
// the type and the object. Protobuf has no field names, so only what all kinds share is named:
// apiVersion, kind and metadata. The other fields are shown by number, and whether one is a string
// or a message is a guess.
//
// A field is {number, text} for a number, or else {number, bytes, size} with the loaded bytes.
/* global BigInt */
import { arrayOf, bytesOfArray, hexOf, isBinary, isJson, isUtf8, wholeCharacters }
    from './keys_bytes.js';
import { MISSING, listOf, mapOf, stringOf, writeNotation } from './keys_notation.js';
import { Incomplete, Invalid, outcomeOf } from './keys_parse.js';

const MAGIC = 'k8s\0';
const VARINT = 0;
const LENGTH_DELIMITED = 2;
const FIXED_SIZES = { 1: 8, 5: 4 }; // by wire type
const VARINT_SIZE_MAX = 10;
const FIELD_NUMBER_MAX = 9999; // Protobuf allows more, but those are more likely not a message.
const SAMPLE_SIZE = 64;

// A schema has [name, type, 'repeated'] by field number. A type is a schema or a word.
const OWNER_REFERENCE = {
    1: ['kind', 'string'], 3: ['name', 'string'], 4: ['uid', 'string'], 5: ['apiVersion', 'string'],
    6: ['controller', 'boolean'], 7: ['blockOwnerDeletion', 'boolean'],
};
const MANAGED_FIELDS = {
    1: ['manager', 'string'], 2: ['operation', 'string'], 3: ['apiVersion', 'string'],
    4: ['time', 'time'], 6: ['fieldsType', 'string'], 7: ['fieldsV1', 'json'],
    8: ['subresource', 'string'],
};
const OBJECT_META = {
    1: ['name', 'string'], 2: ['generateName', 'string'], 3: ['namespace', 'string'],
    4: ['selfLink', 'string'], 5: ['uid', 'string'], 6: ['resourceVersion', 'string'],
    7: ['generation', 'integer'], 8: ['creationTimestamp', 'time'],
    9: ['deletionTimestamp', 'time'], 10: ['deletionGracePeriodSeconds', 'integer'],
    11: ['labels', 'entry', 'repeated'], 12: ['annotations', 'entry', 'repeated'],
    13: ['ownerReferences', OWNER_REFERENCE, 'repeated'], 14: ['finalizers', 'string', 'repeated'],
    17: ['managedFields', MANAGED_FIELDS, 'repeated'],
};
const TYPE_META = { 1: ['apiVersion', 'string'], 2: ['kind', 'string'] };
const OBJECT = { 1: ['metadata', OBJECT_META] };
const ENVELOPE = {
    2: ['raw', 'unknown'], 3: ['contentEncoding', 'string'], 4: ['contentType', 'string'],
};

// ---- the wire format ----

function read(input, count) {
    const { bytes, size, at } = input;
    if (at + count > bytes.length) {
        throw at + count > size ? new Invalid() : new Incomplete();
    }
    input.at += count;
    return bytes.slice(at, at + count);
}

// Returns a Number for one byte, which is much faster, and otherwise a BigInt.
function readVarint(input) {
    if (input.bytes.charCodeAt(input.at) < 128) {
        return input.bytes.charCodeAt(input.at++);
    }
    let number = 0n;
    for (let at = 0; at < VARINT_SIZE_MAX; at++) {
        const byte = read(input, 1).charCodeAt(0);
        number |= BigInt(byte % 128) << BigInt(7 * at);
        if (byte < 128) {
            return BigInt.asIntN(64, number);
        }
    }
    throw new Invalid();
}

function readField(input) {
    const tag = Number(readVarint(input));
    const [number, wireType] = [Math.floor(tag / 8), tag % 8];
    if (number < 1 || number > FIELD_NUMBER_MAX) {
        throw new Invalid();
    }
    if (wireType === VARINT) {
        return { number, text: String(readVarint(input)) };
    }
    if (wireType in FIXED_SIZES) {
        const bytes = bytesOfArray(arrayOf(read(input, FIXED_SIZES[wireType])).reverse());
        return { number, text: `fixed${8 * bytes.length}(0x${hexOf(bytes)})` };
    }
    const size = wireType === LENGTH_DELIMITED ? Number(readVarint(input)) : -1;
    if (size < 0 || size > input.size - input.at) {
        throw new Invalid();
    }
    const bytes = input.bytes.slice(input.at, input.at + size);
    input.at += size;
    return { number, bytes, size };
}

// Returns the fields of a message as far as they are loaded, or null if it is not a message.
function fieldsOf({ bytes, size }) {
    const input = { bytes, size, at: 0 };
    const fields = [];
    const outcome = bytes === undefined ? 'invalid' : outcomeOf(() => {
        while (input.at < size) {
            fields.push(readField(input));
        }
    });
    return outcome === 'invalid' ? null : fields;
}

// ---- nodes ----

const isCut = ({ bytes, size }) => bytes?.length < size;
const scalarOf = (field) => field.text ?? stringOf(field.bytes, isCut(field));

// Returns the items of a map of strings, such as labels, or null if the fields are not one.
function entriesOf(group) {
    const items = [];
    for (const field of group) {
        const parts = fieldsOf(field);
        if (parts === null || parts.length > 2 || (parts.length < 2 && !isCut(field)) ||
            parts.some(({ number }, at) => number !== at + 1)) {
            return null;
        }
        items.push(...parts.map(scalarOf));
    }
    return items;
}

function valueOf(group, type, isRepeated) {
    const entries = type === 'entry' ? entriesOf(group) : null;
    if (entries !== null) {
        return mapOf(entries);
    }
    const values = group.map((field) => ({ field, type }));
    return isRepeated || values.length > 1 ? listOf(values) : values[0];
}

// Returns the keys and values of a message. Like kubectl, it omits named fields that are empty.
function itemsOf(fields, schema) {
    const groups = new Map();
    for (const field of fields) {
        if (!groups.has(field.number)) {
            groups.set(field.number, []);
        }
        groups.get(field.number).push(field);
    }
    return [...groups].flatMap(([number, group]) => {
        const [name, type, isRepeated] = schema[number] ?? [];
        return name !== undefined && !isRepeated && group.every(({ size }) => size === 0) ? []
            : [name === undefined ? String(number) : `"${name}"`, valueOf(group, type, isRepeated)];
    });
}

function timeOf(fields) {
    const [seconds, nanoseconds] = fields;
    const isPlain = fields.length <= 2 && seconds?.number === 1 &&
        (nanoseconds === undefined || nanoseconds.text === '0');
    const date = isPlain ? new Date(1000 * seconds.text).toJSON() : null;
    return date && `"${date.replace('.000', '')}"`;
}

// Text can be a valid message by chance, but nearly every message has a byte that is not text, or
// starts with field 1, whose tag is a line feed.
function looksLikeMessage({ bytes }) {
    return /^\n|[^\t\n\r -\xff]/.test(bytes) ||
        !isUtf8(wholeCharacters(bytes.slice(0, SAMPLE_SIZE), true));
}

// Converts one level of a {field, type}. A field that does not match its type is shown as unknown.
function nodeOf(value) {
    const { field, type } = value;
    if (field === undefined) {
        return value;
    }
    if (type === 'boolean' && ['0', '1'].includes(field.text)) {
        return String(field.text === '1');
    }
    const isMessage = field.bytes !== undefined && type !== 'string' &&
        (typeof type === 'object' || looksLikeMessage(field));
    const fields = isMessage ? fieldsOf(field) : null;
    if (fields === null) {
        return scalarOf(field);
    }
    const json = type === 'json' && fields.length === 1 ? fields[0].bytes ?? '' : '';
    if (isJson(json) && !isBinary(json)) {
        return `json(${json})`;
    }
    return (type === 'time' ? timeOf(fields) : null) ??
        mapOf(itemsOf(fields, typeof type === 'object' ? type : {}));
}

// `bytes` are the beginning of a value of `size` bytes. Returns null if it is not such an object,
// or else {layer, bytes, isCut, problem} with at most `limit` bytes.
export function decodeKubernetes(bytes, size, limit) {
    const envelope = bytes.startsWith(MAGIC)
        ? fieldsOf({ bytes: bytes.slice(MAGIC.length), size: size - MAGIC.length }) : null;
    const type = envelope?.[0]?.number === 1 ? fieldsOf(envelope[0]) : null;
    if (type === null) {
        return null;
    }
    const object = envelope[1]?.number === 2 ? fieldsOf(envelope[1]) : null;
    // Lists have other metadata than objects.
    const isList = type.some((field) => field.number === 2 && field.bytes?.endsWith('List'));
    const items = itemsOf(type, TYPE_META).concat(itemsOf(object ?? [], isList ? {} : OBJECT),
        itemsOf(envelope.slice(object === null ? 1 : 2), ENVELOPE),
        bytes.length < size ? [MISSING] : []);
    return { ...writeNotation(mapOf(items), limit, nodeOf), layer: 'k8s protobuf' };
}
