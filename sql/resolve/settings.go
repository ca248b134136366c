package resolve

import (
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
)

// SettingsHint gives a SELECT and its subqueries their own time zone or ANSI mode, as a view has them. PySpark needs
// it, because each step of a DataFrame keeps the settings with which it was defined.
//
//	SELECT /*+ SESSION_SETTINGS('spark.sql.session.timeZone' = 'Asia/Tokyo') */ hour(ts) FROM t
const SettingsHint = "SESSION_SETTINGS"

// HintsFor returns the hints of a SELECT that has some settings, whatever surrounds it.
func HintsFor(s dialect.Settings) []*syntax.Hint {
	return []*syntax.Hint{{Name: syntax.Ident{Name: SettingsHint}, Args: []*syntax.Option{
		{Key: dialect.ANSIKey, Value: strconv.FormatBool(!s.NonANSI)}, {Key: dialect.ZoneKey, Value: s.ZoneName()},
	}}}
}

// WithSettings returns a query with the rows that another one has under some settings.
func WithSettings(q *syntax.Query, s dialect.Settings) *syntax.Query {
	return &syntax.Query{Body: &syntax.Select{
		Hints: HintsFor(s), Items: []*syntax.SelectItem{{X: &syntax.Star{}}},
		From: []syntax.Table{&syntax.DerivedTable{Query: q}},
	}}
}

// applySettings changes the scope until the block ends.
func (r *resolver) applySettings(hints []*syntax.Hint) {
	for _, h := range hints {
		if !strings.EqualFold(h.Name.Name, SettingsHint) {
			continue
		}
		for _, o := range h.Args {
			known, err := r.Scope.Set(o.Key, o.Value)
			if !known {
				invalid(o, "the hint %s takes only '%s' and '%s'", SettingsHint, dialect.ANSIKey, dialect.ZoneKey)
			}
			if err == nil {
				err = r.Scope.Check()
			}
			if err != nil {
				invalid(o, "%v", err)
			}
		}
	}
}
