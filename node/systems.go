package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/node/queries"
	"github.com/weirstream/weir/node/replication"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/stream/spi"
)

// This file checks the external systems of a job before it runs: whether its databases and servers can be reached,
// which columns their tables have, and whether a change data capture (CDC) source can continue from the job's last
// checkpoint. The checks change nothing in those systems, and the problem of one system does not hide the others.
//
// The file also prepares the CDC sources of every submission (prepareDatabases).

// systemTimeout is how long the external systems of a job have to answer, all together.
const systemTimeout = 20 * time.Second

// CheckSystems checks the databases and servers that the job of a request reads and writes. It changes nothing. The
// caller needs the same rights and signatures as to run the job.
func (c *Cluster) CheckSystems(ctx context.Context, r RunRequest) (out api.Systems, err error) {
	s, err := c.buildSubmission(ctx, RunRequest{Pack: r.Pack, Name: r.Name, Params: r.Params, Settings: r.Settings,
		Options: r.Options, Fresh: true}, nil)
	if err != nil {
		return out, err
	}
	return c.systems.check(ctx, s)
}

// lastJobs is what a systemChecker needs of the job manager.
type lastJobs interface {
	Job(idOrPipeline string) (jobmanager.Info, error)
	Last(dataflow.Pipeline) *fsm.Job
}

// storedPlans is what a systemChecker needs of a queries.Planner.
type storedPlans interface {
	Open(ctx context.Context, packHash string) (*sqljob.Job, error)
	LastCheckpoint(context.Context, dataflow.JobID) (*checkpoint.Manifest, error)
}

// A systemChecker examines the external systems of submissions.
type systemChecker struct {
	jobs     lastJobs
	plans    storedPlans
	datasets *datasets.Resolver
	remote   bool // no subtasks run in this process
}

// check asks the system of each connector of a submission.
func (c systemChecker) check(ctx context.Context, s jobmanager.Submission) (out api.Systems, err error) {
	retries, err := c.unwrapSinks(&s)
	if err != nil {
		return out, err
	}
	ctx, cancel := context.WithTimeout(ctx, systemTimeout)
	defer cancel()
	for _, op := range s.Graph.Operators {
		if op.Connector == nil || op.Connector.Own {
			continue
		}
		system := api.System{Name: string(op.Name), Connector: op.Connector.Kind}
		asked, err := c.checkSystem(ctx, &s, op, &system)
		if gap, ok := errors.AsType[spec.HistoryGap](err); ok {
			system.NeedsSnapshot = c.datasets.Secrets.HideError(gap).Error()
		} else if err != nil {
			system.Error = strings.TrimSuffix(c.datasets.Secrets.HideError(err).Error(), ": "+spi.ErrStop.Error())
			// The job may still work if it retries a failing sink, or if the task managers are in a network from which
			// the system can be reached.
			_, unreached := errors.AsType[net.Error](err)
			system.Tolerated = retries && op.Kind == dataflow.KindSink || unreached && c.remote
		}
		if asked {
			out.Systems = append(out.Systems, system)
		}
	}
	return out, nil
}

// unwrapSinks replaces each sink that is wrapped for retries or dead letters with its inner connector, so that it can
// be checked. It leaves out a sink with a failover, which is allowed to be down. It reports whether the job retries
// failed writes.
func (c systemChecker) unwrapSinks(s *jobmanager.Submission) (retries bool, err error) {
	p, err := planOfPack(c.datasets.Connectors(), s.Pack, s.Params)
	if p == nil {
		return false, err
	}
	ends, err := exec.EndpointsOf(p, c.datasets.Connectors())
	targets := map[string]int{}
	for _, out := range ends.Outputs {
		targets[out.Name]++
	}
	s.Graph.Operators = slices.Clone(s.Graph.Operators)
	for _, out := range ends.Outputs {
		op := s.Graph.Operator(dataflow.OperatorID(out.Name))
		// A sink with a failover has two outputs with the same name.
		if op != nil && targets[out.Name] == 1 && !out.Sink.InJob {
			op.Connector = &dataflow.Connector{Kind: out.Sink.Kind, Options: out.Options}
		}
	}
	return p.Errors.Retry.Times > 0, err
}

// checkSystem checks the system of one connector, and reports whether that was possible.
func (c systemChecker) checkSystem(
	ctx context.Context, s *jobmanager.Submission, op dataflow.Operator, to *api.System,
) (asked bool, err error) {
	var driver any = c.datasets.Source(op.Connector.Kind)
	if op.Kind == dataflow.KindSink {
		driver = c.datasets.Connectors().SinkDrivers()[op.Connector.Kind]
	}
	env, err := c.datasets.Env(s, op.Name)
	if err != nil { // its secrets may exist only on the task managers
		return false, nil
	}
	switch driver := driver.(type) {
	case spec.Reacher:
		return true, driver.Reach(ctx, env)
	case spec.ChangeCapturer:
		tables, err := driver.Columns(ctx, env)
		if err != nil {
			return true, err
		}
		to.Tables = map[string][]api.Column{}
		for name, schema := range tables {
			for _, f := range schema.Fields {
				to.Tables[name] = append(to.Tables[name], api.Column{Name: f.Name, Type: f.Type.String()})
			}
		}
		return true, c.checkPositions(ctx, driver, env)
	}
	return false, nil
}

// failedAtTruncate reports whether a job has failed because the table of a source was truncated.
func failedAtTruncate(reason, source string) bool {
	// The name in the message must end after source, so that "orders" does not match "orders_old".
	operator := regexp.MustCompile(`"` + regexp.QuoteMeta(source) + `[^\pL\pN_]`)
	return strings.Contains(reason, scan.Truncated) && operator.MatchString(reason)
}

// checkPositions returns a spec.HistoryGap if a source cannot continue where the pipeline's last job is.
func (c systemChecker) checkPositions(ctx context.Context, driver spec.ChangeCapturer, env spi.Env) error {
	last := c.jobs.Last(env.Pipeline)
	if last == nil {
		return nil
	}
	from, err := c.plans.LastCheckpoint(ctx, last.ID)
	if from == nil {
		return err
	}
	info, err := c.jobs.Job(string(last.ID))
	if err != nil {
		return err
	}
	source := string(env.Operator)
	for _, op := range last.Graph.Operators {
		isSource := replication.ReadsDatabase(op) && optimize.BaseName(string(op.Name)) == source
		if !isSource || op.Connector.Kind != env.Connector.Kind {
			continue
		}
		if failedAtTruncate(info.Reason, string(op.Name)) {
			job, _ := c.plans.Open(ctx, last.PackHash)
			if job != nil { // only an SQL job can replace its rows with a new snapshot, and a flow cannot
				return spec.HistoryGap{Cause: scan.Truncated}
			}
		}
		before, _ := c.datasets.EnvOf(last, &last.Graph, op.Name) // its secrets may be gone
		env.Operator = op.Name
		if err := driver.CheckPosition(ctx, env, before, queries.Positions(from, op.Name)); err != nil {
			return err
		}
	}
	return nil
}

// prepareDatabases makes the sources in s.Resnapshot take a new snapshot. It refuses two sources that would share a
// replication slot.
func (c systemChecker) prepareDatabases(ctx context.Context, s *jobmanager.Submission) error {
	slots := map[[3]string]dataflow.OperatorID{}
	for i, op := range s.Graph.Operators {
		if !replication.ReadsDatabase(op) {
			continue
		}
		o := op.Connector.Options
		slot := [3]string{o["slot"], o["url"], o[spec.ConnectionOption]}
		other, taken := slots[slot]
		if taken && o["slot"] != "" {
			return fmt.Errorf("the sources %q and %q would share the replication slot %s: "+
				"give each its own, or remove the option", other, op.Name, o["slot"])
		}
		slots[slot] = op.Name
		if !slices.Contains(s.Resnapshot, optimize.BaseName(string(op.Name))) {
			continue
		}
		source := *op.Connector
		source.Options = maps.Clone(o)
		source.Options[spec.SnapshotOption] = rand.Text() // a new value requests a new snapshot
		s.Graph.Operators = slices.Clone(s.Graph.Operators)
		s.Graph.Operators[i].Connector = &source
	}
	return nil
}
