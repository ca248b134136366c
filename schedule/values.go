package schedule

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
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
				return p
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

// plainDollars rewrites the escaped dollar sign with which the placeholder of a secret starts in stored JSON.
var plainDollars = strings.NewReplacer(`\\`, `\\`, `\u0024`, `$`)

// PlainObject checks that JSON is an object of at most limit bytes, and returns it in a form in which nothing stands for
// a secret. It returns nil for no text and for null.
func PlainObject(raw json.RawMessage, limit int) (json.RawMessage, error) {
	var compact bytes.Buffer
	switch err := json.Compact(&compact, raw); {
	case len(raw) == 0 || compact.String() == "null":
		return nil, nil
	case err != nil || compact.Bytes()[0] != '{':
		return nil, errors.New(`want a JSON object, such as {"region": "north"}`)
	case compact.Len() > limit:
		return nil, fmt.Errorf("it has %d bytes, and the limit is %d: store the data in a file, and pass its name", compact.Len(), limit)
	}
	return json.RawMessage(plainDollars.Replace(compact.String())), nil
}

// clockTime reads a time of the day, 15:04.
func clockTime(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	t, err := time.Parse("15:04", text)
	if err != nil {
		return 0, fmt.Errorf("%q is no time of the day: write it as 06:30", text)
	}
	return time.Duration(t.Hour())*time.Hour + time.Duration(t.Minute())*time.Minute, nil
}

// Until returns when a Wait for a time of the day ends, for a run whose interval ends at end.
func (w *Wait) until(end time.Time) time.Time {
	d, err := clockTime(w.Until)
	if err != nil || w.Until == "" {
		return end
	}
	return time.Date(end.Year(), end.Month(), end.Day(), int(d/time.Hour), int(d%time.Hour/time.Minute), 0, 0, end.Location())
}

// Over tells whether the times of w have passed, for a run whose interval ends at end and a
// task that began at began.
func (w *Wait) Over(now, began, end time.Time) bool {
	return !now.Before(began.Add(w.For)) && !now.Before(w.until(end))
}

// Ends returns when the times of w have passed, as Over has them.
func (w *Wait) Ends(began, end time.Time) time.Time {
	a, b := began.Add(w.For), w.until(end)
	if a.After(b) {
		return a
	}
	return b
}
