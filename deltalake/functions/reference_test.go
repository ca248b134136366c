package functions_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/functions"
)

var rewrite = flag.Bool("rewrite", false, "rewrite docs/reference/functions.md")

const (
	referencePath    = "../../docs/reference/functions.md"
	rewriteReference = "go test ./deltalake/functions -run Reference -rewrite"
)

// A function is a row of the reference page.
type function struct {
	calls           string // of the function, its aliases and its close variants, separated by semicolons
	text            string
	example, result string // empty where a call needs a record
}

// The reference names every function and no others, its examples have the results that it gives, and the page is
// up to date.
func TestReference(t *testing.T) {
	page := referenceHead
	documented := map[string]bool{}
	for _, section := range reference {
		page += "\n## " + section.title + "\n\n"
		if section.text != "" {
			page += section.text + "\n\n"
		}
		withExamples := section.functions[0].example != ""
		if withExamples {
			page += "| Function | Description | Example | Result |\n|---|---|---|---|\n"
		} else {
			page += "| Function | Description |\n|---|---|\n"
		}
		for _, f := range section.functions {
			calls := strings.Split(f.calls, "; ")
			for _, call := range calls {
				name, _, _ := strings.Cut(call, "(")
				documented[name] = true
				// The parser knows a few functions, such as if, that functions.All does not hold.
				if _, err := functions.All.Parse(name + "()"); err != nil && strings.Contains(err.Error(), "is not supported") {
					t.Errorf("%s is documented and does not exist", name)
				}
			}
			page += fmt.Sprintf("| `%s` | %s |", strings.Join(calls, "`, `"), strings.ReplaceAll(f.text, "|", `\|`))
			if withExamples {
				page += fmt.Sprintf(" `%s` | `%s` |", f.example, f.result)
				if got, err := value(f.example); err != nil || got != f.result {
					t.Errorf("%s is %s (%v), not %s", f.example, got, err, f.result)
				}
			}
			page += "\n"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(functions.All)) {
		if !documented[name] {
			t.Errorf("%s is not documented: add it to reference in this file, then run: %s", name, rewriteReference)
		}
	}
	for _, section := range operators {
		page += "\n## " + section.title + "\n\n" + section.text + "\n\n| Example | Result |\n|---|---|\n"
		for _, example := range section.examples {
			page += fmt.Sprintf("| `%s` | `%s` |\n", example[0], example[1])
			if got, err := value(example[0]); err != nil || got != example[1] {
				t.Errorf("%s is %s (%v), not %s", example[0], got, err, example[1])
			}
		}
	}
	if *rewrite {
		if err := os.WriteFile(referencePath, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(referencePath); err != nil || string(got) != page {
		t.Errorf("%s is stale or missing: rewrite it with: %s", referencePath, rewriteReference)
	}
}

const referenceHead = `# Functions

<!-- Generated from the code. Do not edit; run: ` + rewriteReference + ` -->

The expressions of [flows](flows.md) can call these functions. They behave as in Spark 4 in ANSI mode. If an argument is
null, the result is null, unless the description says otherwise. An invalid argument is an error, not a null.

None of them reads the clock or generates random values. To aggregate rows, use the window step of a flow.
`

// operators are the sections about values and operators, each with expressions and their results.
var operators = []struct {
	title, text string
	examples    [][2]string
}{
	{"Decimals", `Sums, products and remainders of decimals are exact, and have the type decimal(38, s). A result of more than 38 digits
is an error. A quotient has Spark's precision and scale, with at least six digits after the point, and so has whatever
is computed from it. Dividing two integers gives a double.`, [][2]string{
		{"10.20 * 3 + 0.1", "30.70"},
		{"10.20 / 3", "3.400000"},
		{"round(10.00 / 3, 2)", "3.33"},
		{"7 / 2", "3.5"},
	}},
	{"Intervals", `An interval counts either years and months, or days and time down to microseconds. The two kinds cannot be added to or
compared with each other. You can add an interval to a date, a timestamp or another interval, subtract it, compare it,
and multiply or divide it by a number. Text that is moved by an interval is read as a timestamp.

A day that the new month lacks becomes its last day. A date stays a date if the interval has only years, months or days.
Delta tables cannot store intervals, so cast them to string first.`, [][2]string{
		{"timestamp '2026-03-01 14:05:00' - interval '90' minute", "2026-03-01 12:35:00"},
		{"date '2026-01-31' + interval 1 month", "2026-02-28"},
		{"date '2026-03-01' + interval '1 day 2 hours'", "2026-03-02 02:00:00"},
		{"date '2026-03-01' - date '2026-02-01'", "INTERVAL '28' DAY"},
		{"timestamp '2026-03-02 14:05:00' - date '2026-03-01'", "INTERVAL '1 14:05:00' DAY TO SECOND"},
		{"interval '1-6' year to month * 2", "INTERVAL '3-0' YEAR TO MONTH"},
		{"interval '1 12' day to hour > interval 35 hours", "true"},
	}},
	{"Arrays, maps and structs", "Read a field with `a.b`, an element with `a[0]` and the value of a key with `a['k']`. Subscripts start at 0. One that is\n" +
		`out of range is an error, and a key that a map lacks gives null.

The functions of arrays and objects take columns of the types array, map and struct as well as JSON values, and what
they take out of such a column keeps its type. They also pass through CASE and coalesce, but cannot be compared.

CAST converts between these types and variant. Unlike Spark, it matches the fields of two structs by name, and a cast to
string gives JSON. A field that an object lacks is null, and members that the struct does not have are dropped.`, [][2]string{
		{"cast(parse_json('[3, 1]') as array<int>)[0] + 1", "4"},
		{`cast(parse_json('[{"sku": "a"}]') as array<struct<sku: string>>)[0].sku`, "a"},
		{`cast(parse_json('{"a": 1}') as map<string, int>)['b']`, "NULL"},
		{`to_json(cast(parse_json('{"n": "7"}') as struct<n: int, m: int>))`, `{"n":7}`},
	}},
}

var reference = []struct {
	title, text string
	functions   []function
}{
	{"Strings", "Regular expressions use [RE2 syntax](https://github.com/google/re2/wiki/Syntax), which has no look-ahead. Write a\nbackslash twice in a string literal, as in `'\\\\d+'`.", []function{
		{"upper(s); ucase(s)", "Converts to upper case.", "upper('a1')", "A1"},
		{"lower(s); lcase(s)", "Converts to lower case.", "lower('A1')", "a1"},
		{"initcap(s)", "Capitalizes the first letter of each word and lowers the rest.", "initcap('hello WORLD')", "Hello World"},
		{"trim(s); ltrim(s); rtrim(s)", "Removes spaces from both ends, from the left or from the right.", "trim('  a ')", "a"},
		{"lpad(s, length, pad); rpad(s, length, pad)", "Pads on the left or on the right. A longer string is truncated.", "lpad('7', 3, '0')", "007"},
		{"length(s); char_length(s)", "Counts characters, not bytes.", "length('abc')", "3"},
		{"concat(a, ...)", "Concatenates its arguments, as the operator `||` does.", "concat('a', 1)", "a1"},
		{"concat_ws(separator, a, ...)", "Concatenates with a separator and skips nulls.", "concat_ws('-', 'a', null, 'b')", "a-b"},
		{"substring(s, start, length); substr(s, start, length)", "Returns a substring. Positions start at 1, and a negative start counts from the end.", "substring('Spark', 2, 3)", "par"},
		{"left(s, n)", "Returns the first n characters.", "left('Spark', 2)", "Sp"},
		{"right(s, n)", "Returns the last n characters.", "right('Spark', 2)", "rk"},
		{"split_part(s, delimiter, n)", "Returns the nth part, where -1 is the last. The result is empty if there is no such part.", "split_part('a.b.c', '.', 2)", "b"},
		{"instr(s, part)", "Returns the position of the first occurrence, or 0.", "instr('banana', 'an')", "2"},
		{"locate(part, s, start)", "Returns the position of the first occurrence from start on, or 0.", "locate('an', 'banana', 3)", "4"},
		{"contains(s, part)", "Tests whether a string contains another.", "contains('banana', 'nan')", "true"},
		{"startswith(s, prefix)", "Tests whether a string starts with a prefix.", "startswith('banana', 'ba')", "true"},
		{"endswith(s, suffix)", "Tests whether a string ends with a suffix.", "endswith('banana', 'na')", "true"},
		{"replace(s, old, new)", "Replaces every occurrence.", "replace('a-b', '-', '+')", "a+b"},
		{"translate(s, from, to)", "Replaces each character of from with the character at the same position in to.", "translate('a1b2', '12', 'xy')", "axby"},
		{"repeat(s, n)", "Repeats a string.", "repeat('ab', 2)", "abab"},
		{"reverse(s)", "Reverses a string.", "reverse('abc')", "cba"},
		{"regexp_like(s, pattern)", "Tests whether the pattern matches anywhere in the string.", `regexp_like('a17', '\\d+')`, "true"},
		{"regexp_extract(s, pattern, group)", "Returns a group of the first match, by default group 1. The result is empty if nothing matches.", `regexp_extract('a17', '([a-z])(\\d+)', 2)`, "17"},
		{"regexp_extract_all(s, pattern, group)", "Returns a group of every match, as an array.", `regexp_extract_all('a1b22', '([a-z])(\\d+)', 2)`, `["1","22"]`},
		{"regexp_replace(s, pattern, replacement)", "Replaces every match. `$1` in the replacement is the first group.", `regexp_replace('a17', '(\\d)(\\d)', '$2$1')`, "a71"},
		{"regexp_count(s, pattern)", "Counts the matches.", `regexp_count('a17', '\\d')`, "2"},
	}},
	{"Numbers", "", []function{
		{"abs(x)", "Returns the absolute value.", "abs(-3)", "3"},
		{"round(x, digits)", "Rounds to a number of decimal places. A decimal stays a decimal.", "round(2.675e0, 2)", "2.68"},
		{"floor(x)", "Rounds down.", "floor(-1.5)", "-2"},
		{"ceil(x); ceiling(x)", "Rounds up.", "ceil(1.2)", "2"},
		{"mod(x, y)", "Returns the remainder, as the operator `%` does.", "mod(7, 3)", "1"},
		{"sqrt(x)", "Returns the square root.", "sqrt(9)", "3.0"},
		{"pow(x, y); power(x, y)", "Raises x to the power y.", "pow(2, 3)", "8.0"},
		{"exp(x)", "Raises e to the power x.", "exp(0)", "1.0"},
		{"ln(x); log10(x); log2(x)", "Returns the logarithm to base e, 10 or 2. The result is null for zero and negative numbers.", "ln(1)", "0.0"},
		{"sign(x); signum(x)", "Returns -1, 0 or 1.", "sign(-2.5)", "-1.0"},
		{"greatest(a, b, ...)", "Returns the largest argument and skips nulls.", "greatest(1, null, 3)", "3"},
		{"least(a, b, ...)", "Returns the smallest argument and skips nulls.", "least(1, null, 3)", "1"},
	}},
	{"Conditions and nulls", "These functions accept null arguments.", []function{
		{"if(condition, a, b)", "Returns a if the condition is true, and otherwise b.", "if(1 > 2, 'a', 'b')", "b"},
		{"coalesce(a, ...); nvl(a, b); ifnull(a, b)", "Returns the first argument that is not null.", "coalesce(null, null, 5)", "5"},
		{"nvl2(x, a, b)", "Returns a if x is not null, and otherwise b.", "nvl2(null, 'a', 'b')", "b"},
		{"nullif(a, b)", "Returns null if the arguments are equal, and otherwise a.", "nullif('-', '-')", "NULL"},
		{"isnull(x); isnotnull(x)", "Tests whether a value is null, or is not null.", "isnull(null)", "true"},
		{"assert_true(condition, message)", "Returns null if the condition is true. Otherwise the row is a bad record, with the message as its reason.", "assert_true(1 < 2, 'wrong order')", "NULL"},
	}},
	{"Dates and times", "Times are in UTC. Patterns use the letters `y M L d H h k K m s S a E D F G Q q X x Z z V O` and `[..]`, as in Spark.", []function{
		{"to_date(s, pattern); date(s)", "Parses a date. Without a pattern, it expects ISO 8601.", "to_date('30.07.2009', 'dd.MM.yyyy')", "2009-07-30"},
		{"to_timestamp(s, pattern)", "Parses a timestamp. Without a pattern, it expects ISO 8601.", "to_timestamp('30.07.2009 14:05', 'dd.MM.yyyy HH:mm')", "2009-07-30 14:05:00"},
		{"date_format(t, pattern)", "Formats a date or a timestamp.", "date_format(timestamp '2026-03-01 14:05:00', 'd MMM yyyy')", "1 Mar 2026"},
		{"date_trunc(unit, t)", "Truncates a timestamp to the year, quarter, month, week, day, hour, minute or second.", "date_trunc('hour', timestamp '2026-03-01 14:05:00')", "2026-03-01 14:00:00"},
		{"trunc(d, unit)", "Truncates a date.", "trunc(date '2026-03-18', 'month')", "2026-03-01"},
		{"year(t); quarter(t); month(t); weekofyear(t); day(t); dayofmonth(t); dayofyear(t); hour(t); minute(t); second(t)", "Extracts a field of a date or a timestamp.", "year(date '2026-03-01')", "2026"},
		{"weekday(d); dayofweek(d)", "Returns the day of the week. `weekday` counts from 0 on Monday, and `dayofweek` from 1 on Sunday.", "weekday(date '2026-03-01')", "6"},
		{"date_add(d, days); date_sub(d, days)", "Adds or subtracts days.", "date_add(date '2026-03-01', 30)", "2026-03-31"},
		{"add_months(d, months)", "Adds months. A day that the new month lacks becomes its last day.", "add_months(date '2026-01-31', 1)", "2026-02-28"},
		{"datediff(end, start); date_diff(end, start)", "Counts the days from start to end.", "datediff(date '2026-03-01', date '2026-02-01')", "28"},
		{"last_day(d)", "Returns the last day of the month.", "last_day(date '2026-02-01')", "2026-02-28"},
		{"make_date(year, month, day)", "Builds a date.", "make_date(2026, 3, 1)", "2026-03-01"},
		{"from_utc_timestamp(t, zone)", "Converts a UTC time to the local time of a zone.", "from_utc_timestamp(timestamp '2026-07-01 12:00:00', 'Europe/Berlin')", "2026-07-01 14:00:00"},
		{"to_utc_timestamp(t, zone)", "Converts the local time of a zone to UTC.", "to_utc_timestamp(timestamp '2026-07-01 14:00:00', 'Europe/Berlin')", "2026-07-01 12:00:00"},
		{"convert_timezone(from, to, t)", "Converts a local time from one zone to another.", "convert_timezone('Europe/Berlin', 'Asia/Seoul', timestamp_ntz '2026-07-01 14:00:00')", "2026-07-01 21:00:00"},
		{"unix_timestamp(t); unix_seconds(t); unix_millis(t); unix_micros(t); unix_date(d)", "Returns the seconds, milliseconds, microseconds or days since 1970.", "unix_timestamp(timestamp '2026-03-01 00:00:00')", "1772323200"},
		{"from_unixtime(seconds, pattern)", "Formats seconds since 1970 as a string.", "from_unixtime(1772323200, 'yyyy-MM-dd')", "2026-03-01"},
		{"timestamp_seconds(n); timestamp_millis(n); timestamp_micros(n)", "Converts seconds, milliseconds or microseconds since 1970 to a timestamp.", "timestamp_seconds(1772323200)", "2026-03-01 00:00:00"},
	}},
	{"Hashes and encodings", "", []function{
		{"md5(s)", "Returns the MD5 hash in hexadecimal.", "md5('Spark')", "8cde774d6f7333752ed72cacddb05126"},
		{"sha1(s); sha(s)", "Returns the SHA-1 hash in hexadecimal.", "sha1('Spark')", "85f5955f4b27a9a4c2aab6ffe5d7189fc298b92c"},
		{"sha2(s, bits); sha256(s)", "Returns the SHA-2 hash with 224, 256, 384 or 512 bits in hexadecimal.", "sha2('a', 224)", "abd37534c7d9a2efb9465de931cd7055ffdb8879563ae98078d6d6d5"},
		{"crc32(s)", "Returns the CRC-32 checksum.", "crc32('Spark')", "1557323817"},
		{"xxhash64(s)", "Returns the 64-bit xxHash of a string.", "xxhash64('Spark')", "-4294468057691064905"},
		{"base64(s)", "Encodes as Base64, in lines of 76 characters.", "base64('Spark')", "U3Bhcms="},
		{"unbase64(s)", "Decodes Base64 to a binary value.", "cast(unbase64('U3Bhcms=') as string)", "Spark"},
		{"url_encode(s); url_decode(s)", "Encodes or decodes a string for a URL query.", "url_encode('ä+&=')", "%C3%A4%2B%26%3D"},
		{"hex(x)", "Returns the bytes of a string, or the digits of an integer, in hexadecimal.", "hex('Spark')", "537061726B"},
		{"unhex(s)", "Decodes hexadecimal digits to a binary value.", "cast(unhex('537061726B') as string)", "Spark"},
	}},
	{"Arrays and objects", "These functions also work on the JSON arrays and objects of a record, as in `size(items)`. A value that is taken out\nof JSON needs a `cast` before it can be written to a table.", []function{
		{"array(a, ...)", "Builds an array.", "array(3, 1, 2)", "[3,1,2]"},
		{"split(s, pattern)", "Splits a string at a regular expression.", "split('a, b', ', *')", `["a","b"]`},
		{"size(array); cardinality(array); array_size(array)", "Counts the elements.", "size(array(3, 1))", "2"},
		{"element_at(array, n); try_element_at(array, n)", "Returns the nth element, counted from 1, or from -1 at the end. `try_element_at` returns null if there is none.", "element_at(array(3, 1), -1)", "1"},
		{"array_contains(array, x)", "Tests whether an array contains a value.", "array_contains(array(3, 1), 1)", "true"},
		{"array_position(array, x)", "Returns the position of the first occurrence, or 0.", "array_position(array(3, 1), 1)", "2"},
		{"array_join(array, separator, null_text)", "Joins the elements. Nulls are skipped unless null_text is given.", "array_join(array('a', null, 'b'), '+')", "a+b"},
		{"array_distinct(array)", "Removes duplicates.", "array_distinct(array(3, 1, 3))", "[3,1]"},
		{"array_min(array); array_max(array)", "Returns the smallest or the largest element.", "array_min(array(3, 1))", "1"},
		{"sort_array(array, ascending)", "Sorts in ascending order, or in descending order if the second argument is `false`.", "sort_array(array(3, 1, 2))", "[1,2,3]"},
		{"array_append(array, x)", "Appends an element.", "array_append(array(3, 1), 2)", "[3,1,2]"},
		{"array_remove(array, x)", "Removes every occurrence of a value.", "array_remove(array(3, 1, 3), 3)", "[1]"},
		{"array_compact(array)", "Removes nulls.", "array_compact(array(3, null))", "[3]"},
		{"slice(array, start, length)", "Returns length elements, beginning at position start.", "slice(array(3, 1, 2), 2, 2)", "[1,2]"},
		{"map(key, value, ...)", "Builds an object.", "map('a', 1, 'b', 2)", `{"a":1,"b":2}`},
		{"element_at(object, key)", "Returns the value of a key, or null if there is none.", "element_at(map('a', 1), 'a')", "1"},
		{"map_keys(object)", "Returns the keys as an array.", "map_keys(map('a', 1, 'b', 2))", `["a","b"]`},
		{"map_values(object)", "Returns the values as an array.", "map_values(map('a', 1, 'b', 2))", "[1,2]"},
		{"map_contains_key(object, key)", "Tests whether an object has a key.", "map_contains_key(map('a', 1), 'b')", "false"},
		{"to_json(x)", "Converts a value to a JSON string.", "to_json(map('a', 1))", `{"a":1}`},
		{"parse_json(s)", "Parses a JSON string.", `parse_json('{"a": [1]}')`, `{"a":[1]}`},
	}},
	{"Functions of flows only", "Spark does not have these functions. Flows that were imported from NiFi call [some more](nifi-text.md).", []function{
		{"optional(field)", "Reads a field that a record may lack. The result is null if the field is missing.", "", ""},
		{"origin()", "In a `select`, returns the provenance of the row, such as `prices orders/3:1207`.", "", ""},
		{"tick()", "In a `select`, returns the time of the poll or of the record's arrival. Kafka, Delta, file and database sources have none.", "", ""},
	}},
}
