package pgwire

import (
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
)

// datePatterns are strftime's fields for PostgreSQL's, longest first.
var datePatterns = [][2]string{
	{"YYYY", "%Y"}, {"HH24", "%H"}, {"HH12", "%I"}, {"DDD", "%j"}, {"Mon", "%b"}, {"MM", "%m"}, {"DD", "%d"}, {"MI", "%M"}, {"SS", "%S"},
	{"MS", "%g"}, {"US", "%f"}, {"AM", "%p"}, {"PM", "%p"}, {"Dy", "%a"}, {`"T"`, "T"},
}

// dateFunctions have DuckDB's function for one of PostgreSQL's that takes a pattern, and the type of its result.
var dateFunctions = map[string][2]string{
	"to_date": {"strptime", "DATE"}, "to_timestamp": {"strptime", "TIMESTAMPTZ"}, "to_char": {"strftime", "VARCHAR"},
}

// strftimePattern translates a pattern such as YYYY-MM-DD.
func strftimePattern(pattern string) (string, error) {
	var b strings.Builder
next:
	for pattern != "" {
		for _, field := range datePatterns {
			if rest, ok := strings.CutPrefix(pattern, field[0]); ok && !strings.HasPrefix(pattern, "SSSS") {
				b.WriteString(field[1])
				pattern = rest
				continue next
			}
		}
		if !strings.ContainsAny(pattern[:1], " -/:.,_") {
			return "", faultf("0A000", "the pattern %q is not supported: use DuckDB's strftime or strptime", pattern)
		}
		b.WriteString(pattern[:1])
		pattern = pattern[1:]
	}
	return b.String(), nil
}

// dateCall translates a query's call of one of dateFunctions with a literal pattern, which is how BI tools write
// their time filters. In statements that write, these names are Spark's functions.
func (w *rewriter) dateCall(name string, first, last int) error {
	end := closing(w.toks, last+1)
	if !w.is(end-2, ",") || w.at(end-1).Kind != syntax.StringToken || sql.Command(w.text, w.grammar) != "SELECT" {
		return nil
	}
	pattern, err := strftimePattern(w.at(end - 1).Text)
	w.replace(first, last, dateFunctions[name][0])
	w.out[end-1] = quote(pattern)
	w.wrap(first, end, "CAST(", " AS "+dateFunctions[name][1]+")")
	w.label(first, end, name)
	return err
}
