package streaming

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/secret/viewscript"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// The keys of SET. Each holds for the whole file, wherever it stands.
const (
	dialectSetting  = "sql.dialect"
	nameSetting     = "pipeline.name"
	ttlSetting      = "table.exec.state.ttl"
	idleSetting     = "table.exec.source.idle-timeout"
	errorsSetting   = "errors"
	parameterPrefix = "parameter."
)

// settings are what the SET statements of a file say.
type settings struct {
	lexing    syntax.Dialect
	dialect   string // as it was named, or empty
	namesZone bool
	errors    plan.Errors
	ttl, idle time.Duration
	defaults  map[string]string // of parameters

	earlyFire, dropsNulls bool // of INSERT statements

	outputMode  string // empty unless the file has the rules of Structured Streaming
	expiresKeys bool

	lateness      time.Duration
	tiesByArrival bool
	timeFilters   TimeFilters // as they were named, or empty
}

// parse reads the statements of the file in its dialect.
func (c *compiler) parse(text string) []syntax.Statement {
	named := cmp.Or(leadingSettings(text)[dialectSetting], &syntax.Option{Value: c.Options.Dialect})
	switch c.settings.dialect = strings.ToLower(named.Value); c.settings.dialect {
	case "flink":
		c.scope.Dialect, c.settings.lexing = dialect.Flink, syntax.Flink
	case "spark", "":
	default:
		c.report(errorAt(named.ValueAt, BadOption, "the dialect of a job is spark or flink, not %q", named.Value))
	}
	statements, mistakes := c.parseScript(text)
	c.report(mistakes...)
	for _, e := range mistakes {
		c.defineBroken(text, e.Pos)
	}
	if c.settings.dialect == "" && slices.ContainsFunc(statements, hasFlinkSyntax) {
		c.scope.Dialect = dialect.Either
		c.report(c.scope.CheckStrings(text)...)
	}
	return statements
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

// defineBroken defines the name in a CREATE that has a syntax error at an offset, so that its uses are no further mistakes.
func (c *compiler) defineBroken(text string, at int) {
	cell := max(strings.LastIndex(text[:at], syntax.CellSeparator), 0)
	text, at = text[cell:], at-cell
	spans := syntax.Split(text[:at], c.settings.lexing)
	if len(spans) == 0 {
		return
	}
	toks := syntax.Lex(spans[len(spans)-1].Of(text), c.settings.lexing)
	kind := slices.IndexFunc(toks, func(t syntax.Token) bool { return t.Is("TABLE") || t.Is("VIEW") })
	if kind < 0 || !toks[0].Is("CREATE") || strings.Contains(text[spans[len(spans)-1].To:at], ";") {
		return
	}
	if toks = toks[kind+1:]; len(toks) > 3 && toks[0].Is("IF") {
		toks = toks[3:]
	}
	name := toks[0].Text
	for ; len(toks) > 2 && toks[1].Is("."); toks = toks[2:] {
		name += "." + toks[2].Text
	}
	c.objects[strings.ToLower(name)] = &object{name: name, statement: &syntax.CreateView{}}
}

func hasFlinkSyntax(s syntax.Statement) (found bool) {
	syntax.Walk(s, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.DeclareTable, *syntax.StatementSet, *syntax.TableArg, *syntax.MatchRecognize:
			found = true
		case *syntax.AsOf:
			found = found || n.Kind == "SYSTEM_TIME"
		}
		return !found
	})
	return found
}

func (c *compiler) readSettings(statements []syntax.Statement) {
	c.settings.defaults, c.scope.Settings = map[string]string{}, c.Session
	if c.scope.Dialect == dialect.Flink { // the default of the mode is for files in Spark's dialect
		c.scope.NonANSI = false
	}
	var all []*syntax.Option
	for _, statement := range statements {
		s, ok := statement.(*syntax.Set)
		if !ok || strings.HasPrefix(s.Option.Key, viewscript.FunctionPrefix) {
			continue
		}
		o := s.Option
		_, ignored := tuningAdvice(o.Key)
		switch old, twice := c.job.Settings[o.Key]; {
		case !twice, old == o.Value, ignored:
		case o.Key == nameSetting: // Flink makes a job of each INSERT
			c.warn(o, "this name is ignored: the whole file is one job, named '%s'", old)
			continue
		default:
			c.report(errorAt(o.From, syntax.Duplicate, "'%s' is set to two values, and a setting holds for the whole file: keep one", o.Key))
		}
		c.job.Settings[o.Key] = o.Value
		if name, ok := strings.CutPrefix(o.Key, parameterPrefix); ok {
			c.settings.defaults[name] = o.Value
		} else {
			all = append(all, o)
		}
	}
	var policy []*syntax.Option
	for _, o := range all {
		c.attempt(func() {
			if o = c.resolved(o); o.Key == errorsSetting || strings.HasPrefix(o.Key, errorsSetting+".") {
				policy = append(policy, o)
			} else {
				c.setting(o)
			}
		})
	}
	c.job.Dialect, c.job.Session = c.scope.Dialect, c.scope.Settings
	c.advise = func(at syntax.Node, text string) { c.warn(at, "%s", text) }
	if err := c.scope.Check(); err != nil {
		c.report(errorAt(0, dialect.DialectsDiffer, "%v", err))
	}
	c.readErrorPolicy(policy)
}

func (c *compiler) setting(o *syntax.Option) {
	zone := c.scope.Zone
	ofSession, err := c.scope.Set(o.Key, o.Value)
	switch {
	case ofSession && o.Key != dialect.ANSIKey:
		if c.settings.namesZone && c.scope.Zone != zone {
			c.fail(o, syntax.Duplicate, "the file sets two time zones, and a setting holds for the whole file: keep one")
		}
		c.settings.namesZone = true
	case ofSession:
	case o.Key == dialectSetting:
		if !strings.EqualFold(o.Value, c.settings.dialect) {
			c.fail(o, BadOption, "the dialect decides how the file is read: set it before all statements other than SET")
		}
	case o.Key == dialectSetting+".version":
		c.fail(o, BadOption, "the dialect spark has one version: remove this SET, and if it chose '1', write "+
			"CAST(.. AS BIGINT) around each rank and row_number to keep their type")
	case o.Key == nameSetting:
		c.job.Name = o.Value
	case o.Key == ttlSetting:
		c.settings.ttl, err = parseDuration(o.Value)
	case o.Key == TimeFiltersSetting:
		c.settings.timeFilters, err = parseTimeFilters(o.Value)
	case o.Key == tiesSetting:
		c.settings.tiesByArrival, err = parseTies(o.Value)
	case o.Key == OutputModeSetting:
		c.settings.outputMode = strings.ToLower(o.Value)
		if !slices.Contains([]string{"append", "update", "complete"}, c.settings.outputMode) {
			err = errors.New("want append, update or complete")
		}
	case o.Key == ExpirySetting:
		c.settings.expiresKeys = strings.EqualFold(o.Value, "watermark")
		if !c.settings.expiresKeys || c.job.Settings[OutputModeSetting] == "" {
			err = errors.New("want watermark, in a file that sets '" + OutputModeSetting + "'")
		}
	case o.Key == latenessSetting:
		c.settings.lateness, err = parseLateness(o.Value)
	case o.Key == lateFireSetting:
		err = c.checkLateFire(o.Value)
	case o.Key == lateFireDelaySetting:
		c.warn(o, "the setting '%s' is ignored: a late row updates its window at once", o.Key)
	case (o.Key == ReorderSetting || o.Key == SplitSetting) &&
		slices.Contains([]string{"true", "false"}, strings.ToLower(c.job.Settings[o.Key])):
	case o.Key == idleSetting:
		c.settings.idle, err = parseDuration(o.Value)
	case supportedValues[o.Key] != nil:
		err = c.settings.applyFlink(o)
	default:
		if advice, ignored := tuningAdvice(o.Key); ignored {
			c.warn(o, "the setting '%s' is ignored%s", o.Key, advice)
			return
		}
		known := []string{
			dialectSetting, dialect.ANSIKey, dialect.ZoneKey, dialect.FlinkZoneKey,
			nameSetting, ttlSetting, idleSetting, errorsSetting, tiesSetting, latenessSetting, TimeFiltersSetting,
		}
		c.fail(o, BadOption, "there is no setting '%s': %s", o.Key, suggestion(o.Key, known))
	}
	if err != nil {
		c.report(badValue(o, err))
	}
}

func badValue(o *syntax.Option, err error) *syntax.Error {
	return errorAt(o.ValueAt, BadOption, "'%s' is '%s': %v", o.Key, o.Value, err)
}

// suggestion names the known word that is nearest to a wrong one, or else all.
func suggestion(wrong string, known []string) string {
	if near := dataflow.Nearest(wrong, known); near != "" {
		return fmt.Sprintf("did you mean '%s'?", near)
	}
	return "there are " + strings.Join(unique(known), ", ")
}

// readErrorPolicy reads 'errors', which is fail, drop or a sink, and 'errors.NAME', which are the options of that.
func (c *compiler) readErrorPolicy(all []*syntax.Option) {
	policy := &c.settings.errors
	policy.SQL = true
	if all == nil {
		return
	}
	o := newOptionSet(all[0], "the error policy", all)
	defer func() { c.report(o.mistakes...) }()
	if times := o.take("errors.retry.times"); times != nil {
		n, err := strconv.Atoi(times.Value)
		if err != nil || n < 1 || n > 30 {
			o.reject(times, errors.New("want a number from 1 to 30"))
		}
		policy.Retry = plan.Retry{Times: n, Within: o.duration("errors.retry.within", time.Minute)}
	}
	names := []string{"fail", "drop"}
	for _, s := range c.Connectors.Sinks() {
		names = append(names, s.Name)
	}
	switch name := o.choice(errorsSetting, names...); name {
	case "fail":
	case "drop":
		policy.Action = plan.Drop
	default:
		sink, values := c.Connectors.Sink(name), newValues()
		o.native(errorsSetting+".", sink.Offered(), nil, values)
		if add := sink.AddColumnsOption; add != "" { // a later version may tell more of a record
			values.Values[add] = []string{"true"}
		}
		_, err := sink.Open(values.Values, spec.Rows{Schema: plan.DeadLetterSchema})
		o.faults(err, values)
		policy.Action, policy.Queue = plan.DeadLetter, plan.Connector{Name: name, Options: values.Values}
	}
	o.refuseRest()
}

var reference = regexp.MustCompile(`\$\{([^}]*)\}`)

// resolved returns an option with the values of the parameters that it names. References to secrets stay.
func (c *compiler) resolved(o *syntax.Option) *syntax.Option {
	out := *o
	out.Value = reference.ReplaceAllStringFunc(o.Value, func(ref string) string {
		name := ref[2 : len(ref)-1]
		if kind, rest, ok := strings.Cut(name, ":"); ok {
			if kind != "secret" && kind != "env" || rest == "" {
				c.stop(errorAt(o.ValueAt, BadOption, "%s is not understood: write ${name} for a parameter, ${secret:name} or ${env:NAME}", ref))
			}
			return ref
		}
		return secret.Embed(c.parameterValue(name, o.ValueAt), ref, o.Value)
	})
	return &out
}

// parseDuration reads the duration of an option. As in Flink, case does not matter and a number alone is milliseconds.
func parseDuration(text string) (time.Duration, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	if strings.Trim(text, "0123456789") == "" {
		text += "ms"
	}
	if d, err := duration.Parse(text); err == nil && d >= 0 {
		return d, nil
	}
	return 0, errors.New("want a duration such as 500 ms, 10 s, 36 h or 7 d")
}
