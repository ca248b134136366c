package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/options"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sparksql"
)

// config is spark.conf. It is safe for concurrent use.
type config struct {
	defaults map[string]string // constant

	mu     sync.Mutex
	values map[string]string
}

const substituteSetting = "spark.sql.variable.substitute"

// enginePrefixes begin the settings that the engine applies or refuses.
var enginePrefixes = []string{"spark.sql.", "spark.databricks.", "hive.exec."}

func hasAnyPrefix(key string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(key, p) })
}

func (c *config) initialize(ctx context.Context, engine *sql.Session, o sql.Options) error {
	c.values, c.defaults = map[string]string{}, map[string]string{
		dialect.ZoneKey: cmp.Or(o.TimeZone, "UTC"), dialect.ANSIKey: strconv.FormatBool(!o.NonANSI),
		sparksql.OverwriteModeSetting: "STATIC", sparksql.AutoMergeSetting: "false",
		sparksql.RetentionCheckSetting: "true", "spark.sql.caseSensitive": "false",
		"spark.sql.shuffle.partitions": "200", "spark.sql.adaptive.enabled": "true",
		"spark.sql.autoBroadcastJoinThreshold": "10485760b", "spark.sql.execution.arrow.pyspark.enabled": "true",
	}
	maps.Copy(c.defaults, options.Own)
	maps.Copy(c.defaults, options.Fixed)
	// In a printed plan, ${name} is a part of a value.
	return errors.Join(engine.Set(ctx, substituteSetting, "false"), engine.Set(ctx, sparksql.ColumnNamesSetting, "spark"))
}

// get returns the value of a setting, or its default.
func (c *config) get(key string) (value string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if value, ok = c.values[key]; !ok {
		value, ok = c.defaults[key]
	}
	return value, ok
}

// given returns the settings that were set.
func (c *config) given() map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.values)
}

// set changes a setting, or with a nil value resets it. The warning may be empty.
func (r *request) set(key string, value *string) (warning string, err error) {
	r.resolver = nil
	_, own := options.Own[key]
	rule := options.Find(options.Session, options.Session, key, *cmp.Or(value, new(string)))
	switch fixed := options.Fixed[key]; {
	case fixed != "" && value != nil && !strings.EqualFold(*value, fixed):
		err = fmt.Errorf("%s can only be %s here: remove it, or %s", key, fixed, wire.UseSpark)
	case fixed != "" || own || rule.Effect == options.Inert:
	case rule.Effect == options.Warned:
		warning = key + " has no effect: " + rule.Reason
	case hasAnyPrefix(key, "spark.hadoop.", "fs."):
		warning, err = r.setStorage(strings.TrimPrefix(key, "spark.hadoop."), value)
	case hasAnyPrefix(key, "spark.sql.streaming."):
		err = checkStreamSetting(key, value)
	case !hasAnyPrefix(key, enginePrefixes...):
	case value == nil:
		err = r.sql.Reset(key)
	default:
		err = r.sql.Set(r.ctx, key, *value) // whose refusal suggests a spelling
		if err == nil && rule.Effect != options.Obeyed {
			warning = key + " is not declared for PySpark, and may have no effect"
		}
	}
	if err != nil {
		return "", wire.Analysisf("CANNOT_MODIFY_CONFIG", "%s", classify(err).Message)
	}
	r.config.mu.Lock()
	defer r.config.mu.Unlock()
	delete(r.config.values, key)
	if value != nil {
		r.config.values[key] = *value
	}
	return warning, nil
}

// configure ignores Silent, with which a builder asks to drop what is refused. That could change results.
func (c *call) configure(m *wire.ConfigRequest) error {
	s, err := c.session(m.SessionID, m.ClientObservedServerSideSessionID)
	if err != nil {
		return err
	}
	out := &wire.ConfigResponse{SessionID: s.key.id, ServerSideSessionID: s.serverID}
	switch op := cmp.Or(m.Operation, &wire.ConfigOperation{}); {
	case op.Set != nil:
		out.Warnings, err = s.setAll(c.Context(), op.Set.Pairs)
	case op.Unset != nil:
		_, err = s.setAll(c.Context(), withoutValues(op.Unset))
	default:
		out.Pairs, err = s.config.read(op)
		if slices.ContainsFunc(out.Pairs, func(p *wire.KeyValue) bool { return p.Key == dialect.ZoneKey }) {
			err = s.checkZone() // the client converts local times with it
		}
	}
	if err != nil {
		return err
	}
	return c.SendMsg(out)
}

func withoutValues(keys *wire.ConfigKeys) (pairs []*wire.KeyValue) {
	for _, key := range keys.Keys {
		pairs = append(pairs, &wire.KeyValue{Key: key})
	}
	return pairs
}

func (s *session) setAll(ctx context.Context, pairs []*wire.KeyValue) (warnings []string, err error) {
	err = s.do(ctx, func(r *request) error {
		for _, p := range pairs {
			warning, err := r.set(p.Key, p.Value)
			if err != nil {
				return err
			}
			if warning != "" {
				warnings = append(warnings, warning)
			}
		}
		return nil
	})
	return warnings, err
}

func (c *config) read(op *wire.ConfigOperation) (pairs []*wire.KeyValue, err error) {
	switch {
	case op.GetAll != nil:
		for key, value := range c.given() {
			if rest, ok := strings.CutPrefix(key, op.GetAll.Prefix); ok {
				pairs = append(pairs, &wire.KeyValue{Key: rest, Value: &value})
			}
		}
	case op.GetWithDefault != nil: // the caller's default comes before the setting's
		given := c.given()
		pairs = op.GetWithDefault.Pairs
		for _, p := range pairs {
			if value, ok := given[p.Key]; ok {
				p.Value = &value
			}
		}
	case op.IsModifiable != nil:
		pairs = withoutValues(op.IsModifiable)
		for _, p := range pairs {
			p.Value = new(strconv.FormatBool(c.defaults[p.Key] != "" && options.Fixed[p.Key] == ""))
		}
	case op.Get != nil || op.GetOption != nil:
		pairs = withoutValues(cmp.Or(op.Get, op.GetOption))
		for _, p := range pairs {
			if value, ok := c.get(p.Key); ok {
				p.Value = &value
			} else if op.Get != nil {
				return nil, wire.Errorf(wire.NoSuchElementException, "SQL_CONF_NOT_FOUND",
					"the setting %q has no value: set it, or pass a default", p.Key)
			}
		}
	}
	return pairs, nil
}
