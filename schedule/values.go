package schedule

import (
	"maps"
	"regexp"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/secret"
)

var reference = regexp.MustCompile(`\$\{([^}]*)\}`)

// runValues are what a DAG may name besides its parameters.
var runValues = []string{"run:day", "run:start", "run:end", "run:id"}

// Values are what the tasks of a run may name.
type Values struct {
	Run        string
	Start, End time.Time // in the DAG's zone
	Parameters map[string]string
	Given      map[string]string // those of Parameters that came with the run: they are data, and name no secrets
	Timetable  Timetable
	Logical    time.Time // the logical date, if the run stores one
}

// Day is the date on which the run's interval began. With a Timetable it is Airflow's ds.
func (v *Values) Day() string {
	if v.Timetable != "" && !v.Logical.IsZero() {
		return v.Logical.UTC().Format(time.DateOnly)
	}
	switch v.Timetable {
	case TriggerTimetable:
		return v.End.UTC().Format(time.DateOnly)
	case IntervalTimetable:
		return v.Start.UTC().Format(time.DateOnly)
	}
	return v.Start.Format(time.DateOnly)
}

// Expand returns text with values for what it names. A secret's name stays.
func (v *Values) Expand(text string) string {
	return v.expand(text, func(data string) string { return data })
}

// ExpandForNode is Expand for a text whose secrets a node looks up afterwards. The node finds only those that
// the DAG names, whatever the parameters of the run contain.
func (v *Values) ExpandForNode(text string) string {
	if plain := v.Expand(text); !secret.Refers(plain) {
		return plain
	}
	return v.expand(text, secret.LiteralPart)
}

// ParametersForNode returns all parameters as ExpandForNode would give each.
func (v *Values) ParametersForNode() map[string]string {
	all := maps.Clone(v.Parameters)
	for name, data := range v.Given {
		all[name] = secret.Literal(data)
	}
	return all
}

func (v *Values) expand(text string, literal func(data string) string) string {
	return reference.ReplaceAllStringFunc(text, func(ref string) string {
		switch name := ref[2 : len(ref)-1]; name {
		case "run:day":
			return v.Day()
		case "run:start":
			return v.Start.Format(time.RFC3339)
		case "run:end":
			return v.End.Format(time.RFC3339)
		case "run:id":
			return v.Run
		default:
			if data, ok := v.Given[name]; ok {
				return literal(data)
			}
			if p, ok := v.Parameters[name]; ok {
				return secret.Embed(p, ref, text)
			}
			if ref == text && (strings.HasPrefix(name, "secret:") || strings.HasPrefix(name, "env:")) {
				return name
			}
			return ref
		}
	})
}

// MaxConf bounds the conf of a run, in bytes.
const MaxConf = 64 << 10
