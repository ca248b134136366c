package config

import (
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/schedule"
)

var (
	projectKey = regexp.MustCompile(`(?m)^\x{feff}?["']?project["']? *:`)
	plainName  = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$`)
	topicName  = sync.OnceValue(func() *regexp.Regexp { // the counted repetition is slow to compile
		return regexp.MustCompile(`^[A-Za-z0-9._-]{1,249}(@[A-Za-z0-9_-]+)?$`)
	})
)

// Parse reads the text of the project file in a folder. The error is yamlfile.Faults.
func Parse(dir string, text []byte) (*Config, error) {
	c := &Config{
		Dir: dir, Text: text, Airflow: "3", Jobs: map[string]Job{}, Environments: map[string]*Environment{},
		Python: Python{Functions: Pinned{Value: "functions"}, Requirements: Pinned{Value: "requirements.txt"}},

		StrictCoverage: true, StrictFindings: true, StrictErasure: true, AuditBudget: 0.01,
	}
	r := &reader{Reader: yamlfile.Reader{File: filepath.Join(dir, FileName)}, c: c}
	if root := r.Parse(text, "the file holds no project: it begins with project: NAME"); root != nil {
		r.root(root)
	}
	if err := r.Result(); err != nil {
		return nil, err
	}
	return c, nil
}

type reader struct {
	yamlfile.Reader
	c *Config
}

// keys has the function that reads the value of each key of a mapping.
type keys map[string]func(*yaml.Node)

func (r *reader) root(root *yaml.Node) {
	c := r.c
	var environments, ansi *yaml.Node
	var description string
	misplaced := func(n *yaml.Node) {
		r.At(n, "this belongs to an environment, so that no value reaches another by omission: move it below environments: {%s: ..}", Dev)
	}
	r.mapping(root, "a project", keys{
		"project":     r.name(&c.Name),
		"description": r.text(&description),
		"dialect":     r.dialect,
		"ansi":        func(n *yaml.Node) { ansi = n },
		"time_zone":   func(n *yaml.Node) { c.Language.ReadZone(&r.Reader, n) },
		"time_travel": r.duration(&c.Language.TimeTravel),
		"topics":      r.each("topics", func(key, n *yaml.Node) { c.Topics = append(c.Topics, r.topic(key, n)) }),
		"tables":      r.each("tables", func(key, n *yaml.Node) { c.Tables = append(c.Tables, r.table(key, n, true)) }),
		"freshness":   r.duration(&c.Freshness),
		"archive":     r.archive(&c.Archive),
		"coverage":    r.strictness("coverage", &c.StrictCoverage),
		"findings":    r.strictness("findings", &c.StrictFindings),
		"erasure":     r.strictness("erasure", &c.StrictErasure),
		"audit":       r.audit,
		"external":    r.external,
		"jobs":        r.jobs(c.Jobs),
		"alerts":      r.list(r.alert),
		"python": func(n *yaml.Node) {
			r.mapping(n, "python", keys{"functions": r.local(&c.Python.Functions), "requirements": r.local(&c.Python.Requirements)})
		},
		"airflow": func(n *yaml.Node) { r.airflow(c, n) },
		"dbt": func(n *yaml.Node) {
			if r.local(&c.DBT)(n); c.DBT.Value == "." {
				r.At(n, "a dbt project needs a folder of its own: move this file one folder up")
			}
		},
		"renamed":      r.each("renamed", r.renamed),
		"identities":   r.each("identities", r.identity),
		"ignore":       r.list(r.ignore),
		"environments": func(n *yaml.Node) { environments = n },
		"parameters":   misplaced, "connections": misplaced, "channels": misplaced, "cluster": misplaced,
		"closed": misplaced, "grants": misplaced,
	})
	if c.Name == "" && len(r.All) == 0 {
		r.At(root, "the project has no name: begin with project: NAME")
	}
	if ansi != nil {
		c.Language.ReadANSI(&r.Reader, ansi)
	}
	if c.Language.NonANSI && c.Language.Dialect != "spark" {
		r.At(ansi, "only Spark's dialect has a mode without ANSI: write dialect: spark, or remove ansi")
	}
	if environments != nil {
		r.each("environments", r.environment)(environments)
	}
	if c.Environments[Dev] == nil {
		c.Environments[Dev] = newEnvironment(Dev, root)
	}
}

func (r *reader) identity(key, n *yaml.Node) {
	var columns, masked []Pinned
	var ignore model.Ignore
	if n.Kind == yaml.MappingNode {
		r.mapping(n, "an identity", keys{
			"columns": r.pinnedList(&columns),
			"ignore":  r.list(func(n *yaml.Node) { r.ignoredDifference(n, &ignore) }),
			"mask":    r.pinnedList(&masked),

			"unrelated": r.list(func(n *yaml.Node) { r.unrelated(key.Value, n) }),
		})
	} else {
		r.pinnedList(&columns)(n)
	}
	if !plainName.MatchString(key.Value) || columns == nil && masked == nil {
		r.At(key, "an identity is a plain name with its columns, such as customer: [topic:orders.user]")
	}
	for i, c := range slices.Concat(columns, masked) {
		mask := i >= len(columns)
		if mask && slices.ContainsFunc(columns, func(o Pinned) bool { return strings.EqualFold(o.Value, c.Value) }) {
			r.At(key, "%s is under both columns and mask: keep it under mask if its rows belong to other people", c.Value)
		}
		r.c.Identities = append(r.c.Identities, Identity{Name: key.Value, Column: c, Ignore: ignore, Mask: mask})
	}
}

func (r *reader) unrelated(identity string, n *yaml.Node) {
	var place string
	r.text(&place)(n)
	if r.c.Unrelated == nil {
		r.c.Unrelated = map[string][]string{}
	}
	r.c.Unrelated[identity] = append(r.c.Unrelated[identity], place)
}

func (r *reader) ignoredDifference(n *yaml.Node, ignore *model.Ignore) {
	switch n.Value {
	case "case":
		ignore.Case = true
	case "blanks":
		ignore.Blanks = true
	case "type":
		ignore.Type = true
	default:
		r.At(n, "an identity can ignore case, blanks and type, as in ignore: [case, blanks]")
	}
}

func (r *reader) renamed(key, n *yaml.Node) {
	if r.c.Renamed == nil {
		r.c.Renamed = map[string]Pinned{}
	}
	former := Pinned{Position: Position{key.Line, key.Column}}
	r.text(&former.Value)(n)
	r.c.Renamed[key.Value] = former
}

func (r *reader) dialect(n *yaml.Node) {
	r.c.Language.Dialect = n.Value
	if !slices.Contains([]string{"spark", "flink", "duckdb"}, n.Value) {
		r.At(n, "the dialect of a project is spark, flink or duckdb, not %q", n.Value)
	}
}

func (r *reader) topic(key, n *yaml.Node) Topic {
	t := Topic{Name: pinned(key), Config: map[string]string{}}
	if !topicName().MatchString(key.Value) {
		r.At(key, "%q is not the name of a topic: use letters, digits and . _ -, and @NAME for another Kafka connection", key.Value)
	}
	r.mapping(n, "a topic", keys{
		"partitions": r.count(&t.Partitions),
		"replicas":   r.count(&t.Replicas),
		"retention": func(n *yaml.Node) {
			if t.Config["retention.ms"] = "-1"; n.Value != "forever" {
				var d time.Duration
				r.duration(&d)(n)
				t.Config["retention.ms"] = strconv.FormatInt(d.Milliseconds(), 10)
			}
		},
		"config":     r.texts("config", "", t.Config),
		"archive":    r.archive(&t.Archive),
		"sample":     r.local(&t.Sample),
		"sample_key": r.text(&t.SampleKey),
	})
	return t
}

// strictness reads a key that says whether something makes a command fail, or only warns.
func (r *reader) strictness(key string, strict *bool) func(*yaml.Node) {
	return func(n *yaml.Node) {
		*strict = n.Value == "strict"
		if n.Value != "strict" && n.Value != "warn" {
			r.At(n, "%s is strict or warn", key)
		}
	}
}

func (r *reader) audit(n *yaml.Node) {
	if slices.Contains([]string{"off", "false"}, strings.ToLower(n.Value)) {
		r.c.AuditBudget = 0
		return
	}
	digits, isPercent := strings.CutSuffix(n.Value, "%")
	percent, err := strconv.ParseFloat(digits, 64)
	if !isPercent || err != nil || !(percent > 0 && percent <= 100) {
		r.At(n, "audit is off, or the share of the time in which it may run, such as 1%%")
	}
	r.c.AuditBudget = percent / 100
}

func (r *reader) archive(to **Archive) func(*yaml.Node) {
	return func(n *yaml.Node) {
		retention, err := schedule.Span(n.Value)
		if err != nil && !slices.Contains([]string{"true", "false", "forever"}, strings.ToLower(n.Value)) {
			r.At(n, "archive is true, false, or for how long records are kept, such as 365d")
		}
		*to = &Archive{On: !strings.EqualFold(n.Value, "false"), Retention: retention}
	}
}

func (r *reader) table(key, n *yaml.Node, owned bool) Table {
	t := Table{Name: pinned(key), Properties: map[string]string{}}
	known := keys{"columns": r.each("columns", func(name, kind *yaml.Node) {
		c := Column{Name: name.Value}
		r.pinned(&c.Type)(kind)
		t.Columns = append(t.Columns, c)
	})}
	var partitions []Pinned
	if owned {
		known["partition_by"] = r.pinnedList(&partitions)
		known["properties"] = r.texts("properties", "", t.Properties)
		known["shared"] = r.flag(&t.Shared)
	}
	r.mapping(n, "a table", known)
	for _, p := range partitions {
		if !slices.ContainsFunc(t.Columns, func(c Column) bool { return c.Name == p.Value }) {
			r.At(&yaml.Node{Line: p.Line, Column: p.Column}, "%s is not one of the columns of %s", p.Value, key.Value)
		}
		t.PartitionBy = append(t.PartitionBy, p.Value)
	}
	if t.Columns == nil && len(t.Properties) > 0 {
		r.At(key, "%s has properties and no columns: declare its columns, or give the properties to its writer", key.Value)
	}
	return t
}

// external reads a list of names, or a mapping in which tables can have columns.
func (r *reader) external(n *yaml.Node) {
	if n.Kind == yaml.MappingNode {
		r.each("external", func(key, n *yaml.Node) { r.c.External = append(r.c.External, r.table(key, n, false)) })(n)
		return
	}
	var names []Pinned
	r.pinnedList(&names)(n)
	for _, name := range names {
		r.c.External = append(r.c.External, Table{Name: name})
	}
}

func (r *reader) ignore(n *yaml.Node) {
	var p Pinned
	r.pinned(&p)(n)
	if _, err := path.Match(p.Value, ""); err != nil || strings.Contains(strings.TrimSuffix(p.Value, "/**"), "**") {
		r.At(n, "%q is not a pattern: write a name such as *.tmp.sql for any folder, or a path such as sql/drafts", p.Value)
	}
	r.c.Ignore = append(r.c.Ignore, p)
}

func (r *reader) jobs(to map[string]Job) func(*yaml.Node) {
	return r.each("jobs", func(key, n *yaml.Node) {
		j := to[key.Value]
		j.Position = pinned(key).Position
		r.mapping(n, "a job", keys{"parallelism": r.parallelism(&j), "checkpoint_interval": r.duration(&j.CheckpointInterval)})
		to[key.Value] = j
	})
}

func (r *reader) parallelism(j *Job) func(*yaml.Node) {
	return func(n *yaml.Node) {
		if _, err := strconv.Atoi(n.Value); err == nil {
			r.count(&j.Parallelism)(n)
			return
		}
		auto, err := model.ParseAutoscale(n.Value)
		if err != nil {
			r.At(n, "%q is not a parallelism: %v", n.Value, err)
		}
		j.Autoscale = auto
	}
}

func (r *reader) alert(n *yaml.Node) {
	var a Alert
	before := len(r.All)
	r.mapping(n, "an alert", keys{
		"on": r.pinnedList(&a.On), "to": r.pinnedList(&a.To),
		"restart_loop": r.flag(&a.RestartLoop), "stale_after": r.duration(&a.StaleAfter), "failed_checks": r.flag(&a.FailedChecks),
		"findings": r.flag(&a.Findings),
	})
	switch {
	case len(r.All) > before:
	case a.On == nil || a.To == nil:
		r.At(n, "an alert names jobs or datasets under on, and channels under to")
	case !a.RestartLoop && a.StaleAfter == 0 && !a.FailedChecks && !a.Findings:
		r.At(n, "this alert has no condition: add restart_loop: true, stale_after: 1h, failed_checks: true or findings: true")
	}
	r.c.Alerts = append(r.c.Alerts, a)
}

func newEnvironment(name string, at *yaml.Node) *Environment {
	return &Environment{
		Position: pinned(at).Position, Name: name,
		Parameters: map[string]Pinned{}, Settings: map[string]string{}, Topics: map[string]Topic{}, Jobs: map[string]Job{},
	}
}

func (r *reader) environment(key, n *yaml.Node) {
	var name string
	r.name(&name)(key)
	e := newEnvironment(name, key)
	for k, parent := range yamlfile.Pairs(n) {
		if k.Value == "inherit" {
			r.inherit(e, parent)
		}
	}
	r.mapping(n, "an environment", keys{
		"inherit":     func(*yaml.Node) {},
		"cluster":     r.addresses(&e.Cluster),
		"tls_ca":      r.text(&e.TLSCA),
		"freshness":   r.duration(&e.Freshness),
		"closed":      r.flag(&e.Closed),
		"grants":      r.grants(e),
		"openlineage": r.text(&e.OpenLineage),
		"parameters": r.each("parameters", func(key, n *yaml.Node) {
			value := pinned(key)
			r.text(&value.Value)(n)
			e.Parameters[key.Value] = value
		}),
		"connections": func(n *yaml.Node) {
			kinds := keys{}
			for _, kind := range []string{"kafka", "postgres", "mysql"} {
				kinds[kind] = r.named(e.Settings, "connections."+kind+".")
			}
			r.mapping(n, "connections", kinds)
		},
		"channels": r.named(e.Settings, "alerts."),
		"jobs":     r.jobs(e.Jobs),
		"topics": r.each("topics", func(key, n *yaml.Node) {
			var names []string
			for _, t := range r.c.Topics {
				names = append(names, t.Name.Value)
			}
			if e.Topics[key.Value] = r.topic(key, n); !slices.Contains(names, key.Value) {
				r.Unknown(key, "topic of the project", names)
			}
		}),
	})
	switch {
	case name == Dev && e.Cluster != "":
		r.At(key, "the environment %s runs in weir dev, and has no cluster: give this one another name", Dev)
	case name != Dev && e.Cluster == "":
		r.At(key, "the environment %s has no cluster: add cluster: HOST:8081", name)
	}
	r.c.Environments[name] = e
}

// inherit gives an environment the values of another, but not its cluster.
func (r *reader) inherit(e *Environment, n *yaml.Node) {
	switch parent := r.c.Environments[n.Value]; {
	case n.Value == Dev:
		r.At(n, "no environment can inherit from %s, whose values are for a laptop: write down those of %s", Dev, e.Name)
	case parent == nil:
		r.At(n, "inherit names an environment above this one, and %q is none", n.Value)
	default:
		e.Freshness, e.Closed, e.Grants = parent.Freshness, parent.Closed, slices.Clone(parent.Grants)
		e.Parameters, e.Settings, e.Topics, e.Jobs = maps.Clone(parent.Parameters), maps.Clone(parent.Settings), maps.Clone(parent.Topics), maps.Clone(parent.Jobs)
	}
}

// grants reads the grantees of each privilege on each object. They replace the inherited grants on that object.
func (r *reader) grants(e *Environment) func(*yaml.Node) {
	return r.each("grants", func(on, n *yaml.Node) {
		e.Grants = slices.DeleteFunc(e.Grants, func(g Grant) bool { return g.On == on.Value })
		privileges := keys{}
		for _, privilege := range []string{"select", "modify", "create", "usage"} {
			privileges[privilege] = r.list(func(n *yaml.Node) {
				g := Grant{On: on.Value, Privilege: privilege}
				r.text(&g.To)(n)
				e.Grants = append(e.Grants, g)
			})
		}
		r.mapping(n, "a grant", privileges)
	})
}

// named reads connections or channels into settings. Each replaces all properties of an inherited one of its name.
func (r *reader) named(settings map[string]string, prefix string) func(*yaml.Node) {
	return r.each("these", func(key, n *yaml.Node) {
		var name string
		r.name(&name)(key)
		own := prefix + name + "."
		maps.DeleteFunc(settings, func(k, _ string) bool { return strings.HasPrefix(k, own) })
		r.texts("the properties of "+name, own, settings)(n)
	})
}

// What follows reads values of one kind.

func pinned(n *yaml.Node) Pinned { return Pinned{n.Value, Position{n.Line, n.Column}} }

func isNull(n *yaml.Node) bool { return n.Tag == "!!null" }

// mapping reads a mapping that has only known keys. It may be null.
func (r *reader) mapping(n *yaml.Node, what string, known keys) {
	r.each("the settings of "+what, func(key, value *yaml.Node) {
		if read := known[key.Value]; read != nil {
			read(value)
		} else {
			r.Unknown(key, "setting of "+what, slices.Sorted(maps.Keys(known)))
		}
	})(n)
}

// each reads a mapping whose keys the user chooses. It may be null.
func (r *reader) each(what string, f func(key, value *yaml.Node)) func(*yaml.Node) {
	return func(n *yaml.Node) {
		if n.Kind != yaml.MappingNode && !isNull(n) {
			r.At(n, "%s are names with a value each, as in {name: value}", what)
		}
		seen := map[string]bool{}
		for key, value := range yamlfile.Pairs(n) {
			switch {
			case key.Tag == "!!merge":
				r.At(key, "merge keys are not supported: write the values out, or use inherit in an environment")
			case seen[key.Value]:
				r.At(key, "%s is given twice", key.Value)
			default:
				f(key, value)
			}
			seen[key.Value] = true
		}
	}
}

// list reads a list, or a single value that stands for a list of one.
func (r *reader) list(f func(*yaml.Node)) func(*yaml.Node) {
	return func(n *yaml.Node) {
		if n.Kind != yaml.SequenceNode {
			f(n)
			return
		}
		for _, item := range n.Content {
			if item.Kind == yaml.AliasNode {
				item = item.Alias
			}
			f(item)
		}
	}
}

func (r *reader) text(to *string) func(*yaml.Node) {
	return func(n *yaml.Node) {
		if n.Kind != yaml.ScalarNode || isNull(n) {
			r.At(n, "a single value is expected here")
			return
		}
		*to = n.Value
	}
}

func (r *reader) texts(what, prefix string, to map[string]string) func(*yaml.Node) {
	return r.each(what, func(key, n *yaml.Node) {
		var value string
		r.text(&value)(n)
		to[prefix+key.Value] = value
	})
}

func (r *reader) pinned(to *Pinned) func(*yaml.Node) {
	return func(n *yaml.Node) {
		*to = pinned(n)
		r.text(&to.Value)(n)
	}
}

func (r *reader) pinnedList(to *[]Pinned) func(*yaml.Node) {
	return r.list(func(n *yaml.Node) {
		var p Pinned
		r.pinned(&p)(n)
		*to = append(*to, p)
	})
}

func (r *reader) addresses(to *string) func(*yaml.Node) {
	return r.list(func(n *yaml.Node) {
		var address string
		if r.text(&address)(n); *to != "" {
			*to += ","
		}
		*to += address
	})
}

// local reads the path of a file or a folder within the project.
func (r *reader) local(to *Pinned) func(*yaml.Node) {
	return func(n *yaml.Node) {
		if r.pinned(to)(n); n.Kind == yaml.ScalarNode && !filepath.IsLocal(n.Value) {
			r.At(n, "%q is not within the project's folder: write a path that is relative to it", n.Value)
		}
		to.Value = filepath.Clean(to.Value)
	}
}

func (r *reader) name(to *string) func(*yaml.Node) {
	return func(n *yaml.Node) {
		if *to = n.Value; !plainName.MatchString(n.Value) {
			r.At(n, "%q is not a name: use up to 64 letters, digits, _ and -", n.Value)
		}
	}
}

func (r *reader) count(to *int) func(*yaml.Node) {
	return func(n *yaml.Node) {
		value, err := strconv.ParseInt(n.Value, 10, 32)
		if *to = int(value); err != nil || value < 1 {
			r.At(n, "%q is not a whole number of 1 or more", n.Value)
		}
	}
}

func (r *reader) flag(to *bool) func(*yaml.Node) {
	return func(n *yaml.Node) {
		if *to = strings.EqualFold(n.Value, "true"); !*to && !strings.EqualFold(n.Value, "false") {
			r.At(n, "%q is neither true nor false", n.Value)
		}
	}
}

func (r *reader) duration(to *time.Duration) func(*yaml.Node) {
	return func(n *yaml.Node) {
		var err error
		if *to, err = schedule.Span(n.Value); err != nil {
			r.At(n, "%s", err)
		}
	}
}
