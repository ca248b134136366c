package duck

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/duckdb/duckdb-go/v2"
)

// SparkEquivalents are functions of Spark's that DuckDB lacks, or has with other arguments, and what does the
// same.
var SparkEquivalents = map[string]string{
	"add_months":        "day + to_months(1)",
	"collect_list":      "list(a) FILTER (a IS NOT NULL)",
	"collect_set":       "list(DISTINCT a) FILTER (a IS NOT NULL)",
	"date_format":       "strftime(at, '%Y-%m-%d')",
	"date_sub":          "day - 3",
	"datediff":          "datediff('day', day, later)",
	"element_at":        "items[1]",
	"endswith":          "ends_with(text, '1')",
	"every":             "bool_and(a = 1)",
	"from_unixtime":     "to_timestamp(a)",
	"get_json_object":   "json_extract_string(doc, '$.k')",
	"isnotnull":         "a IS NOT NULL",
	"isnull":            "a IS NULL",
	"locate":            "instr(text, 'a')",
	"months_between":    "datediff('month', day, later)",
	"named_struct":      "{'name': a}",
	"nvl":               "coalesce(a, b)",
	"nvl2":              "if(a IS NOT NULL, 1, 0)",
	"percentile":        "quantile_cont(a, 0.5)",
	"percentile_approx": "approx_quantile(a, 0.5)",
	"rand":              "random()",
	"regexp_like":       "regexp_matches(text, '[0-9]')",
	"rlike":             "regexp_matches(text, '[0-9]')",
	"sequence":          "generate_series(1, 3)",
	"sha2":              "sha256(text)",
	"size":              "len(items)",
	"startswith":        "starts_with(text, 'a')",
	"std":               "stddev(a)",
	"to_date":           "strptime('31.01.2026', '%d.%m.%Y')::date",
	"trunc":             "date_trunc('month', day)",
	"unix_timestamp":    "epoch(at)",
}

var noFunction = regexp.MustCompile(`(?s)^(\w+ Error: ).*?(?:Function with name "?(\w+)"? does not exist|argument types '(\w+)\().*?(\n\nLINE.*)?$`)

// slips are errors of DuckDB's that quotes mend, and how.
var slips = []struct {
	is   *regexp.Regexp
	cure string
}{
	{regexp.MustCompile(`(?s)Referenced column "([^"]*)" not found.*\n\nLINE [^\n]*"([^"]*)"[^\n]*\n`), "a text stands in single quotes, as in '$1'; \"$1\" is a name"},
	{regexp.MustCompile(`(?s)(?:unterminated quote.*escape = \\|sniffing file.*\['"','\\'\]\nComment)`), `if the file doubles its quotes, as pandas and Excel do, set the option escape to '"'`},
	{regexp.MustCompile(`Error when sniffing file|Invalid unicode \(byte sequence|INSTALL encodings`), "if the file is not UTF-8, read it with read_files, which obeys a byte order mark and has the option encoding"},
	{regexp.MustCompile(`Unimplemented type for cast \((?:INTEGER|BIGINT) -> (?:DATE|TIMESTAMP)`), "a date stands in single quotes, as in '2026-01-31'"},
}

// overloads are all functions of a name, a screen of them for an operator.
var overloads = regexp.MustCompile(`(?s)\n\tCandidate functions:\n.*?(\n\nLINE|$)`)

// WithHint says what stands here for a function of Spark's, and what mends a slip.
func WithHint(err error) error {
	e, ok := errors.AsType[*duckdb.Error](err)
	if !ok {
		return err
	}
	if text := overloads.ReplaceAllString(e.Msg, "$1"); text != e.Msg {
		e = &duckdb.Error{Type: e.Type, Msg: text}
		err = e
	}
	for _, slip := range slips {
		if m := slip.is.FindStringSubmatchIndex(e.Msg); m != nil && (len(m) < 6 || e.Msg[m[2]:m[3]] == e.Msg[m[4]:m[5]]) {
			first, rest, _ := strings.Cut(e.Msg, "\n")
			return &duckdb.Error{Type: e.Type, Msg: strings.TrimSuffix(first, "!") + ": " + string(slip.is.ExpandString(nil, slip.cure, e.Msg, m)) + "\n" + rest}
		}
	}
	m := noFunction.FindStringSubmatch(e.Msg)
	if m == nil {
		return err
	}
	name := strings.ToLower(m[2] + m[3])
	if instead := SparkEquivalents[name]; instead != "" {
		return &duckdb.Error{Type: e.Type, Msg: fmt.Sprintf("%s%s is not as in Spark: queries have DuckDB's functions, such as %s%s", m[1], name, instead, m[4])}
	}
	return err
}

// WithoutLine removes the excerpt from an error of DuckDB's, for a query that the user did not write.
func WithoutLine(err error) error {
	said, _, cut := strings.Cut(err.Error(), "\n\nLINE")
	if !cut {
		return err
	}
	if e, ok := errors.AsType[*duckdb.Error](err); ok {
		return &duckdb.Error{Type: e.Type, Msg: said}
	}
	return errors.New(said)
}

// CleanError removes what DuckDB adds to the error of a query that the user did not write.
func CleanError(err error) error {
	if err == nil {
		return nil
	}
	err = WithoutLine(err)
	if e, ok := errors.AsType[*duckdb.Error](err); ok {
		return &duckdb.Error{Type: e.Type, Msg: callbackPrefixes.Replace(err.Error())}
	}
	return err
}

var callbackPrefixes = strings.NewReplacer("database/sql/driver: API error: ", "", "deltalake: ", "")
