package projects

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file defines the Service, which handles the requests that change a project (a set of jobs, DAGs, tables and
// topics that is deployed together). It adds the checks that the Store cannot make. A record is stored only if the
// caller may use its secrets, all nodes support its features, and no erasure of the project is active.
//
// The Service also suspends the jobs that cannot follow a change of their input tables, before that change is made.

// Jobs is what a Service needs of the job manager.
type Jobs interface {
	Job(idOrPipeline string) (jobmanager.Info, error)
	Live(dataflow.Pipeline) *fsm.Job
	Hold(context.Context, dataflow.JobID) error
	Continue(dataflow.JobID)
}

// Access is what a Service needs of an access.Guard.
type Access interface {
	MayRefer(ctx context.Context, values ...map[string]string) error
}

// ServiceOptions configures a Service.
type ServiceOptions struct {
	Settings *Settings
	Cluster  map[string]string // the cluster's settings as task managers get them
	Signers  []string          // the keys that may sign the files of a project; with none, no signature is needed
	Jobs     Jobs
	Access   Access
	// SameTable reports whether two names, paths or URLs mean the same table.
	SameTable func(a, b string) bool
	// WhileNoErasure calls f unless an erasure of the project is active, and keeps one from starting meanwhile.
	WhileNoErasure func(ctx context.Context, project string, f func() error) error
}

// A Service admits changes of projects on behalf of a leader.
type Service struct{ opts ServiceOptions }

// NewService returns a Service.
func NewService(o ServiceOptions) *Service { return &Service{o} }

// SettingsWith returns the cluster's settings merged with the connections in a request, if the caller may use those.
// Secrets stay unresolved.
func (s *Service) SettingsWith(ctx context.Context, given map[string]string) (map[string]string, error) {
	if err := s.opts.Access.MayRefer(ctx, given); err != nil {
		return nil, err
	}
	own, err := s.opts.Settings.Admit(ctx, given)
	return control.MergeSettings(s.opts.Cluster, own), err
}

// SettleConnections sets the job's own connections in a submission. If the request gives none, the job inherits those
// of the pipeline's last job.
func (s *Service) SettleConnections(
	ctx context.Context, sub *jobmanager.Submission, given map[string]string,
) (err error) {
	if given == nil {
		// Job also matches job ids, so the pipeline of the result is compared.
		if last, err := s.opts.Jobs.Job(string(sub.Pipeline)); err == nil && last.Pipeline == sub.Pipeline {
			sub.Settings = last.Settings
		}
		return nil
	}
	sub.Settings, err = s.opts.Settings.AdmitForJob(ctx, given)
	return err
}

// PutProject stores the next record of a project, if the cluster can use its settings and its alert rules.
func (s *Service) PutProject(ctx context.Context, p api.Project) (*api.Project, error) {
	if err := s.opts.Access.MayRefer(ctx, p.Settings, map[string]string{"": p.OpenLineage}); err != nil {
		return nil, err
	}
	var stored *api.Project
	err := s.opts.WhileNoErasure(ctx, p.Name, func() (err error) {
		stored, err = s.opts.Settings.PutProject(ctx, p)
		return err
	})
	return stored, err
}

// PutProjectFiles stores the files of an apply.
func (s *Service) PutProjectFiles(ctx context.Context, project string, files api.ProjectFiles) (string, error) {
	return s.opts.Settings.Store.PutFiles(ctx, project, files)
}

// ProjectFiles returns the stored files of an apply. If signed is set and the cluster has signers, one of them must
// have signed the files. The client sets it when it is about to sign them again.
func (s *Service) ProjectFiles(ctx context.Context, project, hash string, signed bool) (api.ProjectFiles, error) {
	f, err := s.opts.Settings.Store.Files(ctx, project, hash)
	if err != nil || !signed || len(s.opts.Signers) == 0 {
		return f, err
	}
	trusted := slices.Contains(s.opts.Signers, f.SignedBy)
	if !trusted || pack.VerifyDAG(f.SignedBy, f.Signature, f.SignedBytes()) != nil {
		return api.ProjectFiles{}, api.Errorf(api.Refused, "no key of --signers has signed the stored files, so they "+
			"must not be signed now: check out their commit, and apply that")
	}
	return f, nil
}

// KafkaSettings returns the Kafka connections of the cluster and of its projects. Secrets remain references.
func (s *Service) KafkaSettings(ctx context.Context) map[string]string {
	return s.opts.Settings.Kafka(ctx)
}

// WhileChanging suspends the jobs whose projects say that they cannot follow the change of some tables, and then calls
// change. If that fails, they resume. Otherwise they wait until the apply upgrades them.
func (s *Service) WhileChanging(ctx context.Context, tables []string, change func() error) (err error) {
	if len(tables) == 0 {
		return change()
	}
	all, err := s.opts.Settings.Store.All(context.WithoutCancel(ctx))
	if err != nil && !errors.Is(err, api.Internal) { // a damaged record must not keep jobs from starting
		return err
	}
	var held []dataflow.JobID
	defer func() {
		for _, id := range held {
			if err != nil {
				s.opts.Jobs.Continue(id)
			}
		}
	}()
	for _, project := range all {
		for _, w := range project.Waiting {
			live := s.opts.Jobs.Live(dataflow.Pipeline(w.Job))
			changes := slices.ContainsFunc(tables, func(table string) bool { return s.opts.SameTable(table, w.Table) })
			if !changes || live == nil || live.Phase == fsm.Suspended {
				continue
			}
			held = append(held, live.ID)
			err := s.opts.Jobs.Hold(context.WithoutCancel(ctx), live.ID)
			if err != nil && !errors.Is(err, jobmanager.ErrNoJob) {
				return fmt.Errorf("the job %s cannot be suspended while %s changes: %w", w.Job, w.Table, err)
			}
		}
	}
	return change()
}
