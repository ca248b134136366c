package jobmanager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file starts a job from a checkpoint that is outside the cluster's checkpoint store, such as a savepoint in
// another bucket. The checkpoint is first copied to a temporary folder below importsFolder, and only then is the job
// recorded. The job then adopts that copy as it would the savepoint of another pipeline, and the folder is deleted.
//
// Invariants:
//   - The Raft log names only objects in the cluster's own store. So it holds no URL and no credentials, and any later
//     leader can start the job.
//   - A temporary folder is not deleted while a live job still has to adopt it.

const importsFolder = "imports/"

// An Import is a checkpoint from outside the cluster's store.
type Import struct {
	Manifest  *checkpoint.Manifest // is checked against the job before anything is copied
	Committed bool                 // all its output is committed
	// Resumes is the pipeline's newest checkpoint when the Import was made, or 0 if it had none. It counts only for a
	// submission that names no other start.
	Resumes dataflow.Epoch
	// Copy writes the state files below a folder, and returns the manifest that lists them.
	Copy func(ctx context.Context, to checkpoint.Objects, folder string) (*checkpoint.Manifest, error)
}

// A stagedImport is an Import that has been copied to the cluster's store.
type stagedImport struct {
	manifest *checkpoint.Manifest
	ref      checkpoint.Ref
	resumes  *dataflow.Epoch // Import.Resumes, or nil if the submission names its start
}

// restorePoint returns the copy. It fails if the pipeline has a newest checkpoint other than the one that was known
// when the Import was made, because the job would silently skip it.
func (s *stagedImport) restorePoint(p *fsm.Pipeline) (*checkpoint.Manifest, *checkpoint.Ref, error) {
	if s.resumes == nil {
		return s.manifest, &s.ref, nil
	}
	newest, err := p.Start()
	if err == nil && newest != nil && newest.Epoch != *s.resumes {
		err = fmt.Errorf("pipeline %q has the checkpoint %d, which this cluster did not have when it read the tables: name it with --restore %s, or say --fresh"+
			" (its views then lose the rows whose input is gone)", p.Name, newest.Epoch, newest.Key)
	}
	return s.manifest, &s.ref, err
}

// SubmitFrom is Submit for a job that starts from an Import. It returns when the copy is made and the job is recorded.
func (m *Manager) SubmitFrom(ctx context.Context, s Submission, from Import) (dataflow.JobID, error) {
	s.KeyGroups = cmp.Or(s.KeyGroups, from.Manifest.Plan.KeyGroups)
	if err := m.checkImport(&s, from); err != nil {
		return "", err
	}
	folder := fmt.Sprintf("%s%016x", importsFolder, m.random.nextID())
	err := m.WhileLeading(ctx, func(ctx context.Context) (err error) {
		s.staged, err = stageImport(ctx, m.objects(), from, folder)
		return err
	})
	if err != nil {
		m.deleteImport(folder)
		return "", err
	}
	if s.Restore == "" && !s.Fresh {
		s.staged.resumes = &from.Resumes
	}
	s.Restore, s.Fresh, s.LoseOutput = s.staged.ref.Key, false, true // checkImport has checked the output
	id, err := m.Submit(ctx, s)
	switch {
	case err == nil:
		m.deleteWhenAdopted(folder)
	case ctx.Err() == nil: // after a cancelled request, the log may have the job nevertheless
		m.deleteImport(folder)
	}
	return id, err
}

// checkImport makes the checks that are possible before the copy, which may take long.
func (m *Manager) checkImport(s *Submission, from Import) error {
	if s.Fresh && s.Restore != "" {
		return errors.New("a job that begins without state restores nothing: drop --fresh or --restore")
	}
	live := m.Live(s.Pipeline)
	if live != nil && !live.Phase.Terminal() {
		return &fsm.LiveError{Pipeline: s.Pipeline, Job: live.ID}
	}
	plan, err := dataflow.MakePlan(s.Graph, s.parallelism(), s.KeyGroups)
	if err != nil {
		return err
	}
	if err := s.checkRestore(from.Manifest, &plan, s.SkipState); err != nil {
		return err
	}
	writes := func(op dataflow.Operator) bool { return op.Kind == dataflow.KindSink && op.Connector != nil }
	if from.Committed || s.LoseOutput || !slices.ContainsFunc(from.Manifest.Plan.Graph.Operators, writes) {
		return nil
	}
	return fmt.Errorf("the output of epoch %d of pipeline %q is not known to be committed, and only the cluster that took it can commit it: copy the savepoint again when it has, restore an older one, or compare the sinks and say --allow-lost-output", from.Manifest.Epoch, from.Manifest.Pipeline)
}

// stageImport copies an Import to a folder. It removes the commit handles of output that is already committed.
func stageImport(ctx context.Context, to checkpoint.Objects, from Import, folder string) (*stagedImport, error) {
	manifest, err := from.Copy(ctx, to, folder)
	if err != nil {
		return nil, err
	}
	if from.Committed {
		for i := range manifest.Parts {
			manifest.Parts[i].Commits = nil
		}
	}
	ref, err := to.Stage(ctx, manifest, folder)
	return &stagedImport{manifest: manifest, ref: ref}, err
}

// needsImport reports whether a live job starts from the copy in a folder and has not run yet.
func (m *Manager) needsImport(folder string) bool {
	return slices.ContainsFunc(m.machine.jobs(), func(j *fsm.Job) bool {
		return !j.Phase.Terminal() && j.Restore != nil && path.Dir(j.Restore.Key) == folder && m.machine.pipeline(j.Pipeline).Completed < j.Adopt
	})
}

func (m *Manager) deleteWhenAdopted(folder string) {
	m.background(func() {
		for m.needsImport(folder) {
			if clock.Sleep(m.ctx, m.opts.Clock, 200*time.Millisecond) != nil {
				return
			}
		}
		m.deleteImport(folder)
	})
}

func (m *Manager) deleteImport(folder string) {
	for info, err := range objstore.All(m.ctx, m.opts.Store, folder+"/", "") {
		if err == nil {
			err = m.opts.Store.Delete(m.ctx, info.Key)
		}
		if err != nil {
			m.opts.Log.Warn("the temporary copy of a savepoint stays for now", "folder", folder, "err", err)
			return
		}
	}
}

// TidyImports deletes the copies that former leaders left behind: those that no job needs, and to which nothing was
// written since a time.
func (m *Manager) TidyImports(ctx context.Context, before time.Time) error {
	recent := map[string]bool{}
	for info, err := range objstore.All(ctx, m.opts.Store, importsFolder, "") {
		if err != nil {
			return err
		}
		folder := path.Dir(info.Key)
		recent[folder] = recent[folder] || !info.ModTime.Before(before)
	}
	if len(recent) == 0 {
		return nil
	}
	histories, err := m.Histories(ctx)
	if err != nil {
		return err
	}
	for _, h := range histories { // another cluster's job, or one that is yet to be recovered, may start from a copy
		if h.Live() && h.Job.Restore != nil && h.Pipeline.Completed < h.Job.Adopt {
			delete(recent, path.Dir(h.Job.Restore.Key))
		}
	}
	for folder, isRecent := range recent {
		if !isRecent && !m.needsImport(folder) {
			m.deleteImport(folder)
		}
	}
	return nil
}
