package flow

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/rel/lower"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// Row is a row of a flow.
type Row = record.Row

// UserSetting is the setting that names the user of the machine as whom the processes of jobs run.
const UserSetting = "node.task_user"

// BufferSetting is the setting of a process that gives each remote sink a disk buffer of that many bytes.
const BufferSetting = "buffer.bytes"

// Buffer gives each remote sink a disk buffer of that many bytes. With 0 there is none.
func (f *Flow) Buffer(bytes int64) { f.buffer = bytes }

// Refused is the name of the operator that gets all refused rows of a flow that was built
// for tests.
const Refused = lower.Rejected

// Job returns what opens a pack of a flow: it makes a job of its text. Tables that steps look into are
// in the lake of a process's settings, which also say whether rows wait on its disk, and as which user of the machine
// programs run that steps ask.
func Job(settings map[string]string) Opener { return JobWith(builtin.Connectors(), settings) }

// An Opener makes a job of the text of a flow.
type Opener = func(file string, text []byte) (func(params map[string]string) (spi.Job, error), error)

// JobWith is Job for flows that may use other connectors than Weir's own.
func JobWith(connectors *spec.Registry, settings map[string]string) Opener {
	return func(file string, text []byte) (func(params map[string]string) (spi.Job, error), error) {
		f, err := ParseWith(connectors, file, text)
		if err != nil {
			return nil, err
		}
		f.lake, f.user = settings["lake.root"], settings[UserSetting]
		most, err := strconv.ParseInt(cmp.Or(settings[BufferSetting], "0"), 10, 64)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", BufferSetting, err)
		}
		f.Buffer(most)
		return func(params map[string]string) (spi.Job, error) { return f.Build(params) }, nil
	}
}

// Tables returns those that steps of the flow look into. Its sources and sinks are in the job's graph.
func (f *Flow) Tables(params map[string]string) ([]string, error) {
	plan, err := f.Plan(params)
	if err != nil {
		return nil, err
	}
	var tables []string
	for _, n := range plan.Nodes {
		if op, ok := n.Op.(rel.Lookup); ok && op.Table != "" {
			tables = append(tables, op.Table)
		}
	}
	return tables, nil
}

// Datasets returns what the sources of the flow read and what its sinks write.
func (f *Flow) Datasets(params map[string]string) (all []spec.Dataset, err error) {
	c, err := f.compile(params)
	if err != nil {
		return nil, err
	}
	for _, s := range c.sources {
		all = append(all, s.input.Datasets()...)
	}
	return append(all, c.outputs()...), nil
}

// Outputs returns what the sinks of the flow write, including failovers and the dead-letter queue.
func (f *Flow) Outputs(params map[string]string) ([]spec.Dataset, error) {
	c, err := f.compile(params)
	if err != nil {
		return nil, err
	}
	return c.outputs(), nil
}

func (c *compiled) outputs() (all []spec.Dataset) {
	for _, first := range c.sinks {
		for _, s := range first.chain() {
			all = append(all, s.out.Datasets()...)
		}
	}
	if c.queue != nil {
		all = append(all, c.queue.out.Datasets()...)
	}
	return all
}

// Build makes the job with the parameters of its command line.
func (f *Flow) Build(params map[string]string) (spi.Job, error) {
	return stream.Build(params, f.Graph)
}

// Graph adds the flow to a job.
func (f *Flow) Graph(g *stream.Graph) error { return f.graph(g, false) }

func (f *Flow) graph(g *stream.Graph, test bool) error {
	params := map[string]string{}
	var errs []error
	for key, value := range yamlfile.Pairs(f.params) {
		text := stream.Param(g, key.Value, value.Value)
		params[key.Value] = text
		errs = append(errs, checkParam(key.Value, value.Tag, text))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	plan, err := f.Plan(params)
	if err != nil {
		return err
	}
	_, err = lower.Build(g, plan, lower.Options{
		Pipeline: f.Name, Connectors: f.connectors, Lake: f.lake, User: f.user, Buffer: f.buffer,
		SampleTable: f.SampleTable(), Secrets: f.secrets(params), Replay: f.again, Test: test,
	})
	return err
}
