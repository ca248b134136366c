package node

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/monitor"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/node/trends"
	"github.com/weirstream/weir/project/bill"
	"github.com/weirstream/weir/taskmanager/pack"
)

// Projects returns the records of the cluster's projects. New ones go through PutProject.
func (c *Cluster) Projects() *projects.Store { return c.settings.Store }

// SettingsWith returns the cluster's settings with the connections that a request brings, if its caller may use those.
// Secrets remain references.
func (c *Cluster) SettingsWith(ctx context.Context, given map[string]string) (map[string]string, error) {
	if err := c.Access.MayRefer(ctx, given); err != nil {
		return nil, err
	}
	own, err := c.settings.Admit(ctx, given)
	return control.MergeSettings(c.opts.Settings, own), err
}

// settleConnections leaves in a submission the connections that its job keeps. If its request gives none, they are those of
// the pipeline's last job.
func (c *Cluster) settleConnections(ctx context.Context, s *jobmanager.Submission, given map[string]string) (err error) {
	if given == nil {
		if last, err := c.Jobs.Job(string(s.Pipeline)); err == nil && last.Pipeline == s.Pipeline {
			s.Settings = last.Settings
		}
		return nil
	}
	if s.Settings, err = c.settings.AdmitForJob(ctx, given); err != nil || s.Settings == nil {
		return err
	}
	return c.versions.Require(ctx, control.Projects, "give a job connections of its own")
}

// PutProject stores the next record of a project, if the cluster can use its settings and its alert rules.
func (c *Cluster) PutProject(ctx context.Context, p api.Project) (*api.Project, error) {
	if err := c.Access.MayRefer(ctx, p.Settings, map[string]string{"": p.OpenLineage}); err != nil {
		return nil, err
	}
	if p.Erases || len(p.Identities) > 0 {
		if err := c.versions.Require(ctx, control.Erasures, "erase people"); err != nil {
			return nil, err
		}
	}
	var stored *api.Project
	err := c.erasures.whileIdle(ctx, p.Name, func() (err error) {
		stored, err = c.settings.PutProject(ctx, p)
		return err
	})
	return stored, err
}

// CheckDeclaresGrants refuses the grants of a project while an older node, which could not read them, is left.
func (c *Cluster) CheckDeclaresGrants(ctx context.Context) error {
	return c.versions.Require(ctx, control.ProjectGrants, "enforce the grants of a project")
}

// PutProjectFiles stores the files of an apply, once all job managers accept a record that names them.
func (c *Cluster) PutProjectFiles(ctx context.Context, project string, files api.ProjectFiles) (string, error) {
	if err := c.versions.RequireLevel(ctx, control.Changes, "store the files of a project"); err != nil {
		return "", err
	}
	return c.Projects().PutFiles(ctx, project, files)
}

// ProjectFiles returns stored files. With signed, one of the cluster's signers must have signed them, if it has any.
func (c *Cluster) ProjectFiles(ctx context.Context, project, hash string, signed bool) (api.ProjectFiles, error) {
	f, err := c.Projects().Files(ctx, project, hash)
	if err != nil || !signed || !c.RequiresSignatures() {
		return f, err
	}
	if !slices.Contains(c.opts.Signers, f.SignedBy) || pack.VerifyDAG(f.SignedBy, f.Signature, f.SignedBytes()) != nil {
		return api.ProjectFiles{}, api.Errorf(api.Refused, "no key of --signers has signed the stored files, so they "+
			"must not be signed now: check out their commit, and apply that")
	}
	return f, nil
}

// KafkaSettings returns the Kafka connections of the cluster and of its projects. Secrets remain references.
func (c *Cluster) KafkaSettings(ctx context.Context) map[string]string { return c.settings.Kafka(ctx) }

// ConnectKafka connects to the brokers that some settings give a connection.
func (c *Cluster) ConnectKafka(ctx context.Context, settings map[string]string, name string) (*kgo.Client, error) {
	return c.monitor.ConnectKafka(ctx, settings, name)
}

// ProjectStatus says what is broken in a project. It does not count dead letters.
func (c *Cluster) ProjectStatus(ctx context.Context, p *api.Project) (api.ProjectStatus, error) {
	s, err := c.monitor.ProjectStatus(ctx, p)
	sqlJobs{c}.noteTimeFilters(ctx, p, s.Datasets)
	s.Problems = append(s.Problems, c.erasures.problems(ctx, p)...)
	s.Cost = bill.OfProjects(c.Billing(), c.Jobs.Jobs(), p)
	return s, err
}

// Billing returns what the request cost of jobs depends on.
func (c *Cluster) Billing() api.Billing {
	checkpoints, _ := c.opts.Secrets.Reveal(c.opts.Checkpoints) // that succeeded when the store was opened
	return api.Billing{
		Checkpoints: objstore.Billed(checkpoints), Lake: objstore.Billed(c.opts.Lake),
		Interval: c.opts.CheckpointInterval,
	}
}

// Overview returns the steps of the cluster's jobs and the lineage of its datasets.
func (c *Cluster) Overview() *monitor.Overview { return c.monitor.Overview() }

// Trends returns the figures of the cluster's pipelines over time. Close saves what is added to them.
func (c *Cluster) Trends() *trends.Recorder { return c.monitor.Trends() }

// pipelineOf returns the pipeline of a job that a project has renamed, and any other name as it is.
func (c *Cluster) pipelineOf(name string) dataflow.Pipeline {
	if j, err := c.Jobs.Job(name); err == nil && j.Alias == name {
		return j.Pipeline
	}
	return dataflow.Pipeline(name)
}
