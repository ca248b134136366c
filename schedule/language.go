package schedule

import (
	"cmp"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/model/dagdef"
	"github.com/weirstream/weir/internal/yamlfile"
)

// A Language has the keys dialect, ansi and time_zone of a DAG or a project. The zero value names none of them.
type Language struct {
	Dialect string // duckdb, spark, flink or empty
	dialect.Settings
	// TimeTravel is how long the old versions of a project's views stay readable, or 0. A DAG has no use for it.
	TimeTravel time.Duration
}

// JobDialect returns the default dialect of jobs and flows, which cannot have DuckDB's.
func (l Language) JobDialect() string {
	if l.Dialect == "duckdb" {
		return ""
	}
	return l.Dialect
}

// ReadANSI reads the value of the key ansi.
func (l *Language) ReadANSI(r *yamlfile.Reader, n *yaml.Node) {
	if _, err := l.Set(dialect.ANSIKey, n.Value); err != nil {
		r.At(n, "ansi must be true or false, not %q", n.Value)
	}
}

// ReadZone reads the value of the key time_zone.
func (l *Language) ReadZone(r *yamlfile.Reader, n *yaml.Node) {
	if _, err := l.Set(dialect.ZoneKey, n.Value); err != nil {
		r.At(n, "%v", err)
	}
}

func (r *reader) sqlDialect(to *string) func(*yaml.Node) {
	return func(n *yaml.Node) {
		r.text(to)(n)
		if *to != "duckdb" && *to != "spark" {
			r.At(n, "dialect is duckdb or spark, not %q", *to)
		}
	}
}

// applyLanguage adds the flags for its dialect, mode and time zone to the command of an sql or expect task. own is the
// dialect that the task names.
func (r *reader) applyLanguage(t *Task, name *yaml.Node, own string) {
	_, isSQL := t.SQLFile()
	if _, rules := t.Rules(); !isSQL && rules == nil {
		if own != "" {
			r.At(name, "dialect applies only to sql and expect tasks: remove it from task %s", t.Name)
		}
		return
	}
	p := t.Process
	switch cmp.Or(own, r.language.Dialect) {
	case "flink":
		r.At(name, "task %s cannot have the project's dialect flink: give the DAG the dialect spark or duckdb", t.Name)
	case "spark":
		p.Command = append(p.Command, dagdef.SparkFlag)
		if r.language.NonANSI {
			p.Command = append(p.Command, dagdef.NonANSIFlag)
		}
	}
	if r.language.Zone != "" {
		p.Command = append(p.Command, dagdef.ZoneFlag+r.language.Zone)
	}
}

// SettingsOf returns the mode and the time zone with which an sql or expect task starts.
func SettingsOf(t *Task) (s dialect.Settings) {
	for _, word := range t.Process.Command {
		if zone, ok := strings.CutPrefix(word, dagdef.ZoneFlag); ok {
			s.Zone = zone
		}
		s.NonANSI = s.NonANSI || word == dagdef.NonANSIFlag
	}
	return s
}
