package migrate

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/regex"
	"github.com/weirstream/weir/internal/syntax"
)

// Releases up to 0.5.0 had two versions of Spark's dialect, and up to 0.3.0 a condition on now() tested each row once.
// A running job goes on by its stored plan. This file converts the SQL texts that are stored beside the plans: those of
// jobs and of a project's revisions, and the definitions of views.

const (
	versionSetting = "sql.dialect.version"
	filtersSetting = "sql.time-filters"
)

// SQLJobMembers are the members of a stored SQL job that chose between the versions. Its plan is the one that ran, so
// its reader accepts and ignores them.
type SQLJobMembers struct {
	DialectVersion json.RawMessage `json:"dialect_version"`
	Version1Plan   json.RawMessage `json:"version_1_plan"`
	Version2Plan   json.RawMessage `json:"version_2_plan"`
}

// An sqlSetting is a SET statement with its place, which includes the semicolon.
type sqlSetting struct {
	syntax.Span
	key, value string
}

func settingsOf(text string) (all []sqlSetting) {
	for _, s := range parseSQL(text) {
		set, ok := s.(*syntax.Set)
		if !ok {
			continue
		}
		at := set.Span
		if rest := strings.TrimLeft(text[at.To:], " \t"); strings.HasPrefix(rest, ";") {
			at.To = len(text) - len(rest) + 1
		}
		all = append(all, sqlSetting{at, set.Option.Key, set.Option.Value})
	}
	return all
}

// parseSQL returns the statements of a text that can be read. Whoever compiles it reports the others.
func parseSQL(text string) []syntax.Statement {
	statements, mistakes := syntax.ParseScript(text, syntax.Spark)
	if mistakes != nil {
		if inFlink, others := syntax.ParseScript(text, syntax.Flink); len(others) < len(mistakes) {
			return inFlink
		}
	}
	return statements
}

// SQLText returns the stored text of a job without its choice of a version. All else keeps its position.
func SQLText(text string) string {
	if !strings.Contains(text, versionSetting) {
		return text
	}
	out := []byte(text)
	for _, s := range settingsOf(text) {
		for i := s.From; s.key == versionSetting && i < s.To; i++ {
			if out[i] != '\n' {
				out[i] = ' '
			}
		}
	}
	return string(out)
}

var namesClock = regex.Lazy(`(?i)\b(now|current_\w+|curdate|localtimestamp|unix_timestamp|today|yesterday|tomorrow)\b`)

// MayTestRowsOnce reports whether a view's definition has the current time and does not say what that means. If a
// condition reads it, the view was built by testing each row once. Later definitions name their time filters.
func MayTestRowsOnce(definition string) bool {
	return namesClock().MatchString(definition) &&
		!slices.ContainsFunc(settingsOf(definition), func(s sqlSetting) bool { return s.key == filtersSetting })
}

// ViewDefinition returns the stored definition of a view as a script with the same meaning today.
func ViewDefinition(definition string) string {
	if MayTestRowsOnce(definition) {
		definition += "\n;SET '" + filtersSetting + "' = 'arrival';\n"
	}
	return SQLText(definition)
}

var ranks = []string{"row_number", "rank", "dense_rank", "ntile", "grouping"}

// SameQuery reports whether two definitions of a view are the same, apart from what an upgrade step has changed: the
// settings that chose a version, and the casts that keep a rank a BIGINT.
func SameQuery(a, b string) bool { return a != "" && slices.Equal(normalizedSQL(a), normalizedSQL(b)) }

func normalizedSQL(definition string) (all []string) {
	for _, s := range parseSQL(definition) {
		if set, ok := s.(*syntax.Set); ok {
			implied := map[string]string{"sql.dialect": "spark", filtersSetting: "arrival"}
			if key := set.Option.Key; key == versionSetting || implied[key] == set.Option.Value {
				continue
			}
		}
		all = append(all, syntax.Print(syntax.Rewrite(s, withoutRankCast), syntax.Spark))
	}
	return all
}

func withoutRankCast(n syntax.Node) syntax.Node {
	cast, ok := n.(*syntax.Cast)
	if !ok || !strings.EqualFold(cast.Type.Name, "bigint") {
		return n
	}
	if call, ok := cast.X.(*syntax.Call); ok && slices.Contains(ranks, strings.ToLower(call.Name.String())) {
		return call
	}
	return n
}

// otherValues matches what had other values in version 1, where those were not simply wrong.
var otherValues = regex.Lazy(`(?i)\b(any_value|rollup|cube|grouping sets|regexp_substr|schema_of_json|json_tuple|` +
	`variant|parse_json|try_parse_json|variant_get)\b`)

// MayHaveOtherValues reports whether the job of a view can be right although today's meaning of its definition gives
// other rows. That holds only if the definition no longer compiles to the view's fingerprint.
func MayHaveOtherValues(definition string) bool {
	isCurrent := func(s sqlSetting) bool { return s.key == versionSetting && s.value == "2" }
	return otherValues().MatchString(definition) && !slices.ContainsFunc(settingsOf(definition), isCurrent)
}
