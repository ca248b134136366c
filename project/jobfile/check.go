package jobfile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A Report says what a cluster would make of a job, as far as that is known without servers and secrets.
type Report struct {
	Faults   flowjob.Faults // every cluster refuses these
	Warnings flowjob.Faults // a flag of weir run can cure these
	Needs    []string       // the settings, secrets, files and servers that were not looked at
}

// Check builds the job in a file and admits its connectors, as a submission does. The deployment has the connections
// that are known, with their references to secrets. The error says why the job cannot be built.
func Check(file string, def Definition, params map[string]string, d Deployment) (Report, error) {
	job, err := def.Build(params)
	if err != nil {
		return Report{}, err
	}
	graph, err := pack.Describe(job)
	if err != nil {
		return Report{}, err
	}
	r := newDryRun(def.Connectors(), file, d)
	if r.steps, err = def.Outline(params); err != nil {
		return Report{}, err
	}
	if own, ok := job.(spi.OwnConnectors); ok {
		sources, sinks := own.OwnConnectors()
		maps.Copy(r.drivers.Sources, sources)
		maps.Copy(r.drivers.Sinks, sinks)
	}
	return r.check(graph), nil
}

// CheckGraph is Check for a Go job, which is built already.
func CheckGraph(connectors *spec.Registry, file string, graph dataflow.Graph, d Deployment) Report {
	return newDryRun(connectors, file, d).check(graph)
}

// A dryRun admits the connectors of one job.
type dryRun struct {
	Report
	Deployment
	file       string
	connectors *spec.Registry
	drivers    Drivers
	steps      map[dataflow.OperatorID]*exec.Step
}

func newDryRun(connectors *spec.Registry, file string, d Deployment) *dryRun {
	return &dryRun{Deployment: d, file: file, connectors: connectors, drivers: DriversOf(connectors)}
}

func (r *dryRun) check(graph dataflow.Graph) Report {
	for _, op := range graph.Operators {
		switch {
		case op.Connector == nil:
		case op.Connector.Own && r.drivers.of(op) == nil:
			r.Needs = append(r.Needs, "the connector "+op.Connector.Kind)
		default:
			r.checkOperator(op)
		}
	}
	return r.Report
}

func (r *dryRun) checkOperator(op dataflow.Operator) {
	driver, c := r.drivers.of(op), *op.Connector
	d, assumed := r.complete(c, r.Settings)
	if driver == nil {
		r.Faults = append(r.Faults, r.faults(op, r.drivers.Admit(op, d))...)
		return
	}
	err := driver.Check(c, d.Settings)
	if missing, ok := errors.AsType[*fs.PathError](err); ok { // such as a certificate that only the nodes have
		r.Needs = append(r.Needs, "the file "+missing.Path)
		d, _ = r.complete(c, nil)
		err = driver.Check(c, d.Settings)
	}
	if err != nil && c.Own { // a task manager checks it, and has the values of its secrets by then
		c.Options = maps.Clone(c.Options)
		maps.DeleteFunc(c.Options, func(_, value string) bool { return secret.Refers(value) })
		if driver.Check(c, d.Settings) == nil {
			r.Needs = append(r.Needs, "the secrets of "+string(op.Name))
			return
		}
	}
	if err != nil {
		r.Faults = append(r.Faults, r.faults(op, err)...)
		return
	}
	if err := r.drivers.Admit(op, d); err != nil { // which depends on --checkpoint-interval and --bounded
		r.Warnings = append(r.Warnings, r.faults(op, err)...)
	}
	for _, key := range assumed {
		without := maps.Clone(d.Settings)
		delete(without, key)
		if driver.Check(c, without) != nil {
			r.Needs = append(r.Needs, "the setting "+key)
		}
	}
	for _, value := range c.Options {
		for _, ref := range secret.References(value) {
			if ref != secret.Redacted {
				r.Needs = append(r.Needs, "the value of "+ref)
			}
		}
	}
	for _, data := range r.connectors.Datasets(op) {
		if data.Connection != "" || data.Kind == spec.Address || strings.Contains(data.Name, "://") {
			r.Needs = append(r.Needs, c.Kind+" endpoints")
		}
	}
}

// lastPart returns the name of an option without the prefix that it has in a failover sink.
func lastPart(option string) string { return path.Ext("." + option)[1:] }

// placeholders has, for each kind of connection, well-formed values of the settings that a driver may require. They
// stand for those of the cluster while options are checked, and nothing connects to them.
var placeholders = map[string]map[string]string{
	"kafka":    {"bootstrap.servers": "host.invalid", "schema.registry.url": "http://host.invalid", "sasl.username": "user"},
	"postgres": {"host": "host.invalid"},
	"mysql":    {"host": "host.invalid", "database": "database"},
}

// kafkaLogins are the properties that the Kafka driver must know to be set, and accepts as unresolved references.
var kafkaLogins = []string{
	"client.properties", "sasl.jaas.config", "sasl.oauthbearer.token", "sasl.oauthbearer.token.endpoint.url",
}

// complete returns the deployment with the settings that a connector may use, and the keys of the placeholders in them.
// A known connection replaces the whole of the cluster's, so it gets placeholders only for its secrets.
func (r *dryRun) complete(c dataflow.Connector, known map[string]string) (d Deployment, assumed []string) {
	d = r.Deployment
	d.Settings = map[string]string{"lake.root": "lake"}
	names := []string{"default"}
	for option, value := range c.Options {
		if lastPart(option) == spec.ConnectionOption {
			names = append(names, value)
		}
	}
	assume := func(key, value string) { d.Settings[key], assumed = value, append(assumed, key) }
	for _, name := range names {
		for kind, values := range placeholders {
			prefix, isKnown := "connections."+kind+"."+name+".", false
			for key, value := range known {
				property, ok := strings.CutPrefix(key, prefix)
				switch isKnown = isKnown || ok; {
				case !ok:
				case !secret.Refers(value):
					d.Settings[key] = value
				case kind == "kafka" && slices.Contains(kafkaLogins, property):
					assume(key, secret.Redacted)
				case property == "url":
					assume(key, kind+"://host.invalid")
				case values[property] != "":
					assume(key, values[property])
				}
			}
			for property, value := range values {
				if !isKnown {
					assume(prefix+property, value)
				}
			}
		}
	}
	return d, assumed
}

// faults returns each line of a driver's error at the place of its operator.
func (r *dryRun) faults(op dataflow.Operator, err error) (all flowjob.Faults) {
	line := max(cmp.Or(r.steps[op.Name], new(exec.Step)).Line, 1)
	for text := range strings.SplitSeq(err.Error(), "\n") {
		all = append(all, flowjob.Fault{File: r.file, Line: line, Column: 1, Text: fmt.Sprintf("%s: %s", op.Name, text)})
	}
	return all
}
