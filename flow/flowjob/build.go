package flowjob

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"

	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/exec"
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
const Refused = exec.Rejected

// Configure gives the flow the settings of the process that runs it. They say where the lake is, whether rows wait on
// the disk, and as which user of the machine scripts run.
func (f *Flow) Configure(settings map[string]string) error {
	f.lake, f.user = settings["lake.root"], settings[UserSetting]
	f.python.User = f.user
	most, err := strconv.ParseInt(cmp.Or(settings[BufferSetting], "0"), 10, 64)
	if err != nil {
		return fmt.Errorf("%s: %w", BufferSetting, err)
	}
	f.Buffer(most)
	return nil
}

// Build makes the job with the parameters of its command line.
func (f *Flow) Build(params map[string]string) (spi.Job, error) {
	return stream.Build(params, f.Graph)
}

// Graph adds the flow to a job.
func (f *Flow) Graph(g *stream.Graph) error { return f.graph(g, false, 0) }

// checkParams checks the values of all parameters of the flow.
func (f *Flow) checkParams(params map[string]string) error {
	var errs []error
	for key, value := range yamlfile.Pairs(f.params) {
		errs = append(errs, checkParam(key.Value, value.Tag, params[key.Value]))
	}
	return errors.Join(errs...)
}

func (f *Flow) graph(g *stream.Graph, test bool, now int64) error {
	params := map[string]string{}
	for key, value := range yamlfile.Pairs(f.params) {
		params[key.Value] = stream.Param(g, key.Value, value.Value)
	}
	if err := f.checkParams(params); err != nil {
		return err
	}
	plan, err := f.Plan(params)
	if err != nil {
		return err
	}
	o := f.lowering(params)
	o.Test, o.Now = test, now
	_, err = exec.Build(g, plan, o)
	return err
}

func (f *Flow) lowering(params map[string]string) exec.Options {
	return exec.Options{
		Pipeline: f.Name, Connectors: f.connectors, Lake: f.lake, User: f.user, Buffer: f.buffer,
		SampleTable: f.SampleTable(), Secrets: f.secrets(params), Replay: f.again,
		Functions: f.used, Python: f.python,
	}
}
