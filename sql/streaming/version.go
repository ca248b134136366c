package streaming

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
)

// A Version is one of the two meanings that the dialect spark has in a job.
type Version int

// These numbers are stored, so they never change.
const (
	Version1 Version = 1 // dialect.SparkV1, which jobs had before they stored a version
	Version2 Version = 2 // dialect.Spark, as in batch SQL
)

// VersionSetting is the key by which a file names its Version.
const VersionSetting = "sql.dialect.version"

// VersionOf returns the version of the definition of a view.
func VersionOf(definition string) Version {
	if o := leadingSettings(definition)[VersionSetting]; o != nil && o.Value == "2" {
		return Version2
	}
	return Version1
}

// leadingSettings returns the SET statements at the start of a text, by their keys.
func leadingSettings(text string) map[string]*syntax.Option {
	all := map[string]*syntax.Option{}
	for toks := syntax.Lex(text, syntax.Flink); len(toks) > 1 && (toks[0].Is("SET") || toks[0].Is(";")); {
		end := slices.IndexFunc(toks, func(t syntax.Token) bool { return t.Is(";") || t.Kind == syntax.EndToken })
		s, _ := syntax.Parse(text[toks[0].From:toks[end].From], syntax.Flink) // ParseScript reports the mistakes
		if set, ok := s.(*syntax.Set); ok {
			all[set.Option.Key] = &syntax.Option{Value: set.Option.Value, ValueAt: toks[0].From + set.Option.ValueAt}
		}
		toks = toks[end+1:]
	}
	return all
}

// setVersion applies the value of VersionSetting.
func (c *compiler) setVersion(value string) error {
	row, known := map[string]dialect.Dialect{"1": dialect.SparkV1, "2": dialect.Spark}[value]
	switch {
	case !known:
		return errors.New("want 1 or 2")
	case c.scope.Dialect != dialect.Spark && c.scope.Dialect != dialect.SparkV1:
		return fmt.Errorf("only the dialect spark has versions: remove it, or SET '%s' = 'spark'", dialectSetting)
	}
	c.scope.Dialect = row
	return nil
}
