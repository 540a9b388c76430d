// Checks that typed numbers can be stored with all their digits. Scores are doubles, and so are the
// numbers in JSON documents that are not 64-bit integers.
/* global BigInt */

const DECIMAL = /^[+-]?(\d*)\.?(\d*)(?:e[+-]?\d+)?$/i;
const JSON_STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const DOUBLE_DIGITS_MAX = 17;
const NAMED_SIZE_MAX = 40; // of a number in a message

function significantDigits(text) {
    const [, whole, fraction] = text.match(DECIMAL);
    const digits = (whole + fraction).replace(/^0+/, '');
    return digits.slice(0, [...digits].findLastIndex((digit) => digit !== '0') + 1);
}

// Throws unless the text is what its nearest double looks like with that many digits.
function checkDouble(text, advice) {
    const number = Number(text);
    const digits = significantDigits(text);
    const name = text.length > NAMED_SIZE_MAX ? `${text.slice(0, NAMED_SIZE_MAX)}…` : text;
    if (!Number.isFinite(number)) {
        throw new Error(`${name} is too large to be stored${advice}`);
    }
    if (digits !== significantDigits(String(number)) && (digits.length > DOUBLE_DIGITS_MAX ||
        digits !== significantDigits(number.toExponential(digits.length - 1)))) {
        throw new Error(`${name} cannot be stored exactly: it would become ${number}${advice}`);
    }
}

// Returns one spelling for each score that Redis returns.
export function scoreOf(text) {
    return String(Number(text.replace(/inf$/i, 'Infinity'))).replace('Infinity', 'inf');
}

// Returns that spelling, or null if the text is not a number. Throws if it would be rounded.
export function typedScoreOf(typed) {
    const text = typed.trim();
    if (!/^[+-]?inf$/i.test(text)) {
        if (!DECIMAL.test(text) || Number.isNaN(Number(text || NaN))) {
            return null;
        }
        checkDouble(text, '');
    }
    return scoreOf(text);
}

// Throws if a number in this valid JSON text would be rounded.
export function checkJsonNumbers(text) {
    for (const [token] of text.matchAll(JSON_STRING_OR_NUMBER)) {
        const integer = /^-?\d{1,20}$/.test(token) ? BigInt(token) : null;
        const isExact = integer !== null &&
            integer === (integer < 0 ? BigInt.asIntN : BigInt.asUintN)(64, integer);
        if (token[0] !== '"' && !isExact) {
            checkDouble(token, '. To keep its digits, put it in quotes');
        }
    }
}
