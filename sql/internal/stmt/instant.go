package stmt

import (
	"regexp"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// offset finds what stands behind the time of a text: a zone, or its distance from UTC.
var offset = regexp.MustCompile(`\d:\d\d.*[-+A-Za-z]`)

// Instant reads a date with an optional time. Without an offset it is in the fragment's time zone.
func (f *Fragment) Instant(text string) (at time.Time, ok bool) {
	x, ok := spark.NewLocalTime(f.Settings.Location()).ReadText(text, column.Of(column.KindTimestamp))
	return time.UnixMicro(x.Int), ok && strings.Count(text, "-") >= 2
}

// instant returns what stands in a query for the TIMESTAMP that is the i-th token, with the text or the
// parenthesis that follows. Of a text such as 12:00+01:00 that of DuckDB drops the offset, and TIMESTAMPTZ
// does not. It is "" where nothing is to be written otherwise.
func (f *Fragment) instant(i int) string {
	if i == 0 {
		return ""
	}
	before, next := f.Toks[i-1], f.Toks[i+1]
	if next.Kind == syntax.StringToken {
		if !offset.MatchString(next.Text) {
			return ""
		}
		return "timestamptz " + sqltext.Literal(next.Text) + "::timestamp"
	}
	if of := f.Toks[max(i-2, 0)]; of.Kind == syntax.StringToken && !offset.MatchString(of.Text) {
		return ""
	}
	switch {
	case before.Is("::") && !next.Is("[") && !next.Is("(") && !next.Is("with") && !next.Is("without"):
		return "timestamptz::timestamp"
	case before.Is("as") && next.Is(")") && f.casts(i):
		return "timestamptz)::timestamp"
	}
	return ""
}

// casts tells whether the i-th token stands in the parentheses of a CAST, and is no name for a column.
func (f *Fragment) casts(i int) bool {
	for depth := 0; i > 0; i-- {
		switch t := f.Toks[i]; {
		case t.Is(")"):
			depth++
		case t.Is("(") && depth == 0:
			return f.Toks[i-1].Is("cast") || f.Toks[i-1].Is("try_cast")
		case t.Is("("):
			depth--
		}
	}
	return false
}
