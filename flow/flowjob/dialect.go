package flowjob

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/internal/syntax"
)

// The top-level keys that decide what the expressions and queries of a flow mean.
const (
	dialectKey = "dialect"
	ansiKey    = "ansi"
	zoneKey    = "time_zone"
)

// defaultsFile is the attached file with the values of those keys that the flow has taken from its project.
const defaultsFile = "weir-defaults.json"

var dialects = map[string]dialect.Dialect{"spark": dialect.Spark, "flink": dialect.Flink}

// defaults returns the values of the keys for a flow that was just written. The dialect is always among them.
func (o Options) defaults() map[string]string {
	values := map[string]string{}
	if !o.stored {
		values[dialectKey] = cmp.Or(o.Dialect, dialect.Spark.Name())
	}
	if o.Session.NonANSI {
		values[ansiKey] = "false"
	}
	if o.Session.Zone != "" {
		values[zoneKey] = o.Session.Zone
	}
	return values
}

// readDialect sets the flow's scope. The defaults that it takes belong to its text from now on, so that it means the
// same on nodes that do not have the project.
func (c *compiler) readDialect(root *yaml.Node, o Options) {
	f, defaults := c.flow, o.defaults()
	stored, isStored := f.files[defaultsFile]
	if isStored {
		clear(defaults)
		if err := json.Unmarshal(stored, &defaults); err != nil {
			c.at(root, "the attached file %s is damaged: %v", defaultsFile, err)
		}
	}
	keys, named := []string{dialectKey, ansiKey, zoneKey}, defaults[dialectKey]
	own, hasOwn := find(root, dialectKey)
	if hasOwn {
		named = strings.ToLower(own.Value)
	}
	if (o.stored || !hasOwn) && migrate.FlowKeepsOwnDialect(named) {
		f.scope.Dialect, keys = dialect.Flow, keys[1:]
		delete(defaults, dialectKey)
	}
	f.unnamedDialect = !o.stored && !isStored && !hasOwn && o.Dialect == ""
	for _, key := range keys {
		if n, ok := find(root, key); ok {
			delete(defaults, key)
			if err := f.set(key, n.Value); err != nil {
				c.at(n, "%v", err)
			}
		}
	}
	if hasOwn && f.scope.Dialect != dialect.Spark {
		delete(defaults, ansiKey) // the project's mode is for Spark's dialect
	}
	for _, key := range slices.Sorted(maps.Keys(defaults)) {
		if err := f.set(key, defaults[key]); err != nil {
			c.at(root, "in the defaults of the project: %v", err)
		}
	}
	if !isStored && len(defaults) > 0 {
		text, _ := json.Marshal(defaults) //nolint:errcheck // strings always encode
		f.attach(defaultsFile, text)
	}
}

func (f *Flow) set(key, value string) (err error) {
	switch key {
	case dialectKey:
		d, ok := dialects[strings.ToLower(value)]
		if !ok {
			return fmt.Errorf("there is no dialect %q for flows: write spark or flink, or remove the line", value)
		}
		f.scope.Dialect = d
	case ansiKey:
		if _, err := f.scope.Set(dialect.ANSIKey, value); err != nil {
			return fmt.Errorf("%s must be true or false, not %q", key, value)
		}
	case zoneKey:
		f.scope.Zone, err = dialect.ParseZone(value)
	default:
		err = fmt.Errorf("the setting %s needs a newer Weir", key)
	}
	return err
}

// grammar returns how the flow's expressions and queries are written.
func (f *Flow) grammar() syntax.Dialect {
	if f.scope.Dialect == dialect.Flink {
		return syntax.Flink
	}
	return syntax.Spark
}

// queryScope returns the scope of the sql steps, and what tells it from other scopes.
func (f *Flow) queryScope() (s dialect.Scope, identity []string) {
	s = dialect.Scope{Dialect: dialect.FlowQuery, Settings: f.scope.Settings, Functions: f.used.Bind(nil, f.python)}
	if d := f.scope.Dialect; d != dialect.Flow {
		s.Dialect, identity = d, []string{d.Name()}
	}
	values := s.Values()
	for _, key := range slices.Sorted(maps.Keys(values)) {
		identity = append(identity, key, values[key])
	}
	return s, identity
}
