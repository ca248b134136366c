package sqljob

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A Job is an SQL file with its plan.
type Job struct {
	header
	plan *plan.Plan
	// target is the plan of the text while views are rebuilt, and otherwise nil. plan then also runs the old views.
	target *plan.Plan
	// merged is plan with one node for the scans that share a source, and with JoinOrders. It is nil without either.
	merged *plan.Plan
	stored []byte

	connectors *spec.Registry
	lake       string
	python     *udf.Runtime

	// Compiled is what the compiler made of the file at path. It is nil for a job that was opened.
	Compiled *streaming.Job
	path     string
}

// A header is what is stored beside the plan.
type header struct {
	Version int    `json:"sql_job"`
	Name    string `json:"name"`
	File    string `json:"file"`
	SQL     string `json:"text"`
	Language
	// Params has the values of the parameters in the plan.
	Params map[string]string `json:"parameters,omitempty"`
	// Generation counts the upgrades that read inputs again. The nodes that one adds have its number in their names.
	Generation int `json:"generation,omitempty"`
	// Aliases has the name in the plan of each scan whose table was renamed, by the name that the text gives it.
	Aliases map[string]string `json:"aliases,omitempty"`
	// RebuildID names the last Job.Rebuild, until the text changes.
	RebuildID string `json:"rebuild,omitempty"`
	// Partial names the nodes whose state lacks rows, because it has expired or began in the middle of their input.
	Partial []string `json:"partial_state,omitempty"`
	// TTLToggled is exec.Options.TTLToggled.
	TTLToggled bool `json:"ttl_toggled,omitempty"`
	// MicroBatches says that the text sets an output mode of Structured Streaming.
	MicroBatches bool `json:"micro_batches,omitempty"`
	// Readers has the name of the source operator of each scan that shares that of another generation.
	Readers map[string]string `json:"readers,omitempty"`
	// JoinOrders run in place of some joins of the plan.
	JoinOrders change.JoinOrders `json:"join_orders,omitempty"`
	// LookupLogs says which lookup joins record the versions of their tables.
	LookupLogs change.LookupLogs `json:"lookup_logs,omitempty"`
	// Abandoned says that the plan lacks the last change of the text's views, because their new nodes kept failing.
	Abandoned bool `json:"abandoned,omitempty"`
	// Released names the sources whose replication slots may be dropped once the job no longer reads them.
	Released []string `json:"released_sources,omitempty"`
	// StartedAfter is the last epoch of the earlier jobs whose state this one did not take over. See StartingAfter.
	StartedAfter dataflow.Epoch `json:"started_after,omitempty"`
	// Replay has the dead letters that the job reads in place of its sources.
	Replay []flowjob.Refusal `json:"replay,omitempty"`
	// Used has the Python functions of the text, and Retired the older versions that the plan calls while views are rebuilt.
	Used    udf.Bundle `json:"functions,omitempty"`
	Retired udf.Bundle `json:"retired_functions,omitempty"`
	// Routines has the texts of the SQL functions that the job has taken from its project and the lake.
	Routines map[string]string `json:"sql_functions,omitempty"`
	// Freshness has the goals of the views that have one, by name.
	Freshness map[string]time.Duration `json:"freshness_ns,omitempty"`
	// TimeTravel is the project's setting with which the plan was made.
	TimeTravel time.Duration `json:"time_travel_ns,omitempty"`
}

// A Language is what the text of a job means, as far as a project can decide it.
type Language struct {
	Dialect string `json:"dialect,omitempty"` // if the text names none
	NonANSI bool   `json:"non_ansi,omitempty"`
	Zone    string `json:"time_zone,omitempty"`
}

const (
	storedVersion = 1
	storedPrefix  = "{\n\"sql_job\": "
)

// IsStored reports whether a text is what Job.Text returns, and not a flow.
func IsStored(text []byte) bool { return bytes.HasPrefix(text, []byte(storedPrefix)) }

// Open reads what Job.Text returned, in this version of Weir or an older one. It does not look at the SQL.
func Open(connectors *spec.Registry, text []byte) (*Job, error) {
	var s struct {
		header
		Plan   json.RawMessage `json:"plan"`
		Target json.RawMessage `json:"target"`
		migrate.SQLJobMembers
	}
	r := json.NewDecoder(bytes.NewReader(text))
	r.DisallowUnknownFields()
	err := r.Decode(&s)
	if err == nil && s.Version != storedVersion {
		err = fmt.Errorf("it has version %d, and this weir reads version %d", s.Version, storedVersion)
	}
	if err != nil {
		return nil, fmt.Errorf("the stored SQL job cannot be opened: %w; if a newer weir built it, upgrade this one", err)
	}
	j := &Job{header: s.header, stored: text, connectors: connectors, python: new(udf.Runtime)}
	callable := j.allFunctions().Bind(dialect.Kernels(), j.python)
	if j.plan, err = plan.Decode(s.Plan, callable); err == nil && s.Target != nil {
		j.target, err = plan.Decode(s.Target, callable)
	}
	if err == nil && j.Readers != nil {
		j.merged, err = change.MergeScans(j.plan, j.Readers)
	}
	if err == nil && j.JoinOrders != nil {
		j.merged, err = j.JoinOrders.ApplyTo(j.running(), callable)
	}
	if err != nil {
		return nil, fmt.Errorf("job %s: %w", j.Name, err)
	}
	return j, nil
}

// planMembers are the names of the plans of a stored job.
var planMembers = [...]string{"plan", "target"}

// store returns the job of a header and its plans, in the order of planMembers. It opens their stored form, so that a
// job never runs a plan other than the one that it would have after a restart.
func store(connectors *spec.Registry, h header, plans ...*plan.Plan) (*Job, error) {
	h.Version = storedVersion
	h.forgetFunctions(plans[0])
	h.forgetReaders(plans[0])
	h.JoinOrders, h.LookupLogs = h.JoinOrders.Within(plans[0]), h.LookupLogs.Within(plans[0])
	text, err := json.MarshalIndent(h, "", "")
	if err != nil {
		return nil, err
	}
	text = bytes.TrimSuffix(text, []byte("\n}"))
	for i, p := range plans {
		if p == nil {
			continue
		}
		encoded, err := p.Encode()
		if err != nil {
			return nil, err
		}
		text = fmt.Appendf(text, ",\n%q: %s", planMembers[i], encoded)
	}
	return Open(connectors, append(text, "\n}\n"...))
}

// Text returns the job as its pack keeps it.
func (j *Job) Text() []byte { return j.stored }

// SameSubmission reports whether two jobs are equal but for what a job manager chooses when it starts one: the mark of
// its dead letters, its join orders, the logs of its lookups, the place of its row ids and its balanced nodes.
func (j *Job) SameSubmission(other *Job) bool {
	if !j.sameText(other) {
		return false
	}
	var texts [2][]byte
	for i, job := range []*Job{j, other} {
		h := job.header
		h.StartedAfter, h.JoinOrders, h.LookupLogs = 0, nil, nil
		p := copyPlan(job.plan, func(n *plan.Node) { change.SetGroupIDs(n, false) })
		p.Balanced = nil
		plain, err := store(job.connectors, h, p, job.target)
		if err != nil {
			return false
		}
		texts[i] = plain.stored
	}
	return bytes.Equal(texts[0], texts[1])
}

// Source returns the SQL as its author wrote it.
func (h *header) Source() []byte { return []byte(h.SQL) }

// Pipeline returns the job's name.
func (h *header) Pipeline() string { return h.Name }

// Connectors returns the connectors that the job was compiled with.
func (j *Job) Connectors() *spec.Registry { return j.connectors }

// Code tells versions of the job, which may take over from one another, from all others.
func (j *Job) Code() string {
	if j.Replay == nil {
		return j.Name
	}
	return j.Name + ".replay." + pack.Sum(j.stored)[:16]
}

// Given returns those of some parameters that the job has.
func (h *header) Given(params map[string]string) map[string]string {
	own := map[string]string{}
	for name := range h.Params {
		if value, ok := params[name]; ok {
			own[name] = value
		}
	}
	return own
}

// Parameters returns the values of all the job's parameters: those given, and otherwise those of its plan.
func (h *header) Parameters(given map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, h.Params)
	maps.Copy(all, h.Given(given))
	return all
}

// Plan returns the stored plan.
func (j *Job) Plan(map[string]string) (*plan.Plan, error) { return j.running(), nil }

// Configure gives the job the settings of the process that runs it.
func (j *Job) Configure(settings map[string]string) error {
	j.lake, j.python.User = settings["lake.root"], settings[flowjob.UserSetting]
	return nil
}

// Build lowers the stored plan. That has the values of the parameters already (see With), so only their names count.
func (j *Job) Build(params map[string]string) (spi.Job, error) {
	if len(j.plan.Nodes) == 0 && j.Replay == nil {
		return nil, fmt.Errorf("%s has nothing to run: add CREATE MATERIALIZED VIEW or INSERT INTO", j.File)
	}
	o := j.lowering()
	o.JoinOrders = j.JoinOrders.ByView(j.plan)
	if j.Replay == nil {
		o.LookupLogs = j.LookupLogs
	}
	if j.plan.Errors.Action == plan.DeadLetter && j.Replay == nil {
		o.Entries, o.LetterTags = exec.Entries{}, j.LetterRoutes().letterTags()
	}
	job, err := stream.Build(params, func(g *stream.Graph) error {
		for _, name := range slices.Sorted(maps.Keys(j.Params)) {
			stream.Param(g, name, j.Params[name])
		}
		_, err := exec.Build(g, j.running(), o)
		return err
	})
	if err == nil && o.Entries != nil {
		job = o.Entries.Attach(job)
	}
	return job, err
}

func (j *Job) lowering() exec.Options {
	return exec.Options{
		Pipeline: j.Name, Connectors: j.connectors, Lake: j.lake, Replay: j.Replay,
		Functions: j.allFunctions(), Python: j.python, TTLToggled: j.TTLToggled, MicroBatches: j.MicroBatches,
	}
}
