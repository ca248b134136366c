package project

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/lineage"
)

// A declaration is what the project file says of a dataset.
type declaration struct {
	at       config.Position
	schema   *column.Schema // nil if it has no columns
	external bool
	shared   bool
}

// TopicOf returns the dataset of a topic in the project file.
func TopicOf(t config.Topic) api.Dataset {
	name, connection, _ := strings.Cut(t.Name.Value, "@")
	if connection == "default" {
		connection = ""
	}
	return api.Dataset{Kind: api.TopicDataset, Name: name, Connection: connection}
}

func (l *loader) declare(d api.Dataset, decl declaration) {
	if first, twice := l.declared[d]; twice {
		l.report(l.Config.Fault(decl.at, "%s is also declared in line %d: remove one of the two", d, first.at.Line))
	}
	l.declared[d] = decl
}

func (l *loader) readDeclarations() {
	for _, t := range l.Config.Topics {
		own := l.Environment.Topics[t.Name.Value]
		d := api.TopicDefinition{Dataset: TopicOf(t), Partitions: cmp.Or(own.Partitions, t.Partitions), Replicas: cmp.Or(own.Replicas, t.Replicas), Config: maps.Clone(t.Config)}
		maps.Copy(d.Config, own.Config)
		l.Topics = append(l.Topics, d)
		l.declare(d.Dataset, declaration{at: t.Name.Position})
		if own.Sample.Value != "" {
			l.report(l.Config.Fault(own.Sample.Position, "only weir dev writes a sample: move it to the topic at the top of the file"))
		}
		if _, err := os.Stat(l.Config.Path(t.Sample.Value)); err != nil {
			l.report(l.Config.Fault(t.Sample.Position, "the sample cannot be read (%v): give its path relative to %s",
				errors.Unwrap(err), config.FileName))
		}
	}
	for _, t := range l.Config.Tables {
		d := api.TableDefinition{Dataset: lineage.Table(t.Name.Value), PartitionBy: t.PartitionBy, Properties: t.Properties}
		schema := l.schemaOf(t)
		l.declare(d.Dataset, declaration{at: t.Name.Position, schema: schema, shared: t.Shared})
		if schema == nil {
			continue
		}
		for _, f := range schema.Fields {
			d.Columns = append(d.Columns, api.Column{Name: f.Name, Type: f.Type.String(), NotNull: !f.Nullable})
		}
		l.Tables = append(l.Tables, d)
	}
	for _, t := range l.Config.External {
		l.declare(lineage.Parse(t.Name.Value), declaration{at: t.Name.Position, schema: l.schemaOf(t), external: true})
	}
}

// schemaOf returns the columns of a table, or nil if it declares none.
func (l *loader) schemaOf(t config.Table) *column.Schema {
	var fields []column.Field
	for _, c := range t.Columns {
		text, nullable := strings.CutSuffix(strings.TrimSpace(c.Type.Value), "?")
		kind, err := parseType(text)
		if err != nil {
			l.report(l.Config.Fault(c.Type.Position, "%q is not a type such as long, string or \"decimal(10,2)\", which needs its quotes: %v", c.Type.Value, err))
			return nil
		}
		fields = append(fields, column.Field{Name: c.Name, Type: kind, Nullable: nullable})
	}
	if fields == nil {
		return nil
	}
	schema := column.NewSchema(fields...)
	if err := schema.Validate(); err != nil {
		l.report(l.Config.Fault(t.Name.Position, "%v", err))
	}
	return schema
}

func parseType(text string) (*column.Type, error) {
	if t, err := column.ParsePrimitive(strings.ToLower(strings.ReplaceAll(text, " ", ""))); err == nil && !t.IsVoid() {
		return t, nil
	}
	tree, err := syntax.ParseType(text, syntax.Spark)
	if err != nil {
		return nil, err
	}
	return expr.TypeOf(tree)
}

// readAlerts finds the jobs and the datasets that alerts name.
func (l *loader) readAlerts() {
	if l.Config.Alerts == nil || l.hasUnplanned() { // its datasets are not known
		return
	}
	jobs, datasets := map[string]bool{}, map[string]api.Dataset{}
	for _, j := range l.Jobs {
		jobs[j.Name] = true
	}
	resources := l.Resources()
	for _, r := range resources {
		for _, d := range datasetsOf(r.Outputs) {
			datasets[d.String()] = d
		}
		for _, c := range r.Checks {
			datasets[c.Dataset.String()] = c.Dataset
		}
	}
	for _, a := range l.Config.Alerts {
		rule := api.AlertRule{RestartLoop: a.RestartLoop, StaleAfter: a.StaleAfter, FailedChecks: a.FailedChecks}
		rule.Findings = a.Findings
		for _, name := range a.On {
			if d, ok := datasets[lineage.Parse(name.Value).String()]; jobs[name.Value] {
				rule.Jobs = append(rule.Jobs, name.Value)
			} else if ok {
				rule.Datasets = append(rule.Datasets, d)
			} else {
				known := slices.Concat(slices.Sorted(maps.Keys(jobs)), slices.Sorted(maps.Keys(datasets)))
				l.report(l.Config.Fault(name.Position, "the project has no job or dataset %s%s", name.Value, didYouMean(name.Value, known)))
			}
		}
		for _, channel := range a.To {
			rule.To = append(rule.To, channel.Value)
		}
		if err := lineage.CheckAlertRules(&api.Project{Resources: resources, Alerts: []api.AlertRule{rule}}); err != nil && len(l.faults) == 0 {
			l.report(l.Config.Fault(a.On[0].Position, "%v", err))
		}
		rule.To = slices.DeleteFunc(rule.To, l.isMuted)
		if len(rule.To) > 0 {
			l.Alerts = append(l.Alerts, rule)
		}
	}
}

// isMuted reports whether alerts to a channel are left out. They are in config.Dev, unless that defines the channel.
func (l *loader) isMuted(channel string) bool {
	return l.Environment.Name == config.Dev && !l.hasChannel(channel)
}

func (p *Project) hasChannel(name string) bool {
	for key := range p.Settings {
		if strings.HasPrefix(key, "alerts."+name+".") {
			return true
		}
	}
	return false
}

// checkChannels reports alerts to a channel that neither the environment nor its cluster has.
func (p *Project) checkChannels(ofCluster []string) error {
	const text = "neither the environment %s nor its cluster has the channel %s: add it under channels in %s"
	lacks := func(name string) bool {
		return p.Environment.Name != config.Dev && !p.hasChannel(name) && !slices.Contains(ofCluster, name)
	}
	var faults yamlfile.Faults
	for _, a := range p.Config.Alerts {
		for _, channel := range a.To {
			if lacks(channel.Value) {
				faults = append(faults, p.Config.Fault(channel.Position, text, p.Environment.Name, channel.Value, config.FileName))
			}
		}
	}
	for _, d := range p.DAGs {
		for _, name := range slices.Concat(d.Definition.Alerts.Failure, d.Definition.Alerts.Late) {
			if lacks(name) {
				faults = append(faults, d.fault([]string{name}, text, p.Environment.Name, name, config.FileName))
			}
		}
	}
	if faults == nil {
		return nil
	}
	return sorted(faults)
}
