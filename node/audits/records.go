package audits

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/node/audits/ledger"
)

// This file keeps the ledger of each project in the checkpoint store and in memory, and shows it in a status.

func folderOf(project string) string { return "project-audits/" + project }

func keyOf(project string) string { return folderOf(project) + "/views.json" }

// load returns the ledger of a project. Only the first call that succeeds asks the store.
func (a *Auditor) load(ctx context.Context, project string) (*ledger.Ledger, error) {
	if l, ok := a.ledgers.Load(project); ok {
		return l.(*ledger.Ledger), nil
	}
	text, err := objstore.ReadAll(ctx, a.opts.Store, keyOf(project))
	if err != nil && !errors.Is(err, objstore.ErrNotFound) {
		return nil, err
	}
	l := new(ledger.Ledger)
	if json.Unmarshal(text, l) != nil || l.Version != ledger.Format { // audits can be repeated, so nothing is lost
		l = &ledger.Ledger{Ended: clock.Wall().Now()}
	}
	known, _ := a.ledgers.LoadOrStore(project, l)
	return known.(*ledger.Ledger), nil
}

func (a *Auditor) save(ctx context.Context, project string, l *ledger.Ledger) error {
	a.ledgers.Store(project, l)
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return objstore.PutBytes(ctx, a.opts.Store, keyOf(project), text)
}

// Audits returns the last audit of each view of a project, or nil if it has no budget.
func (a *Auditor) Audits(ctx context.Context, p *api.Project) map[api.Dataset]*api.ViewAudit {
	if p.Checks.AuditBudget == 0 {
		return nil
	}
	none := model.NotChecked("it has had no audit yet")
	l, err := a.load(ctx, p.Name)
	if err != nil {
		l, none = new(ledger.Ledger), model.NotChecked("its audits cannot be read from the checkpoint store")
	}
	all := map[api.Dataset]*api.ViewAudit{}
	for d, job := range outputsOf(p) {
		all[d] = &api.ViewAudit{Rows: none, State: none}
		if e, ok := l.Views[d.Name]; ok {
			e.Changed = e.Outdated(a.observe(d.Name, job))
			all[d] = &e.ViewAudit
		}
	}
	return all
}

// Findings is a status.FindingSource. It knows the projects for which Audits has been called.
func (a *Auditor) Findings(p *api.Project) (all []api.Problem) {
	l, ok := a.ledgers.Load(p.Name)
	if !ok || p.Checks.AuditBudget == 0 {
		return nil
	}
	for d, job := range outputsOf(p) {
		e := l.(*ledger.Ledger).Views[d.Name]
		if !e.Failed() {
			continue
		}
		finding := api.Problem{
			ID: d.Name, Kind: api.AuditFailed, Job: job, Since: e.FailedAt, Datasets: []api.Dataset{d},
		}
		if e.Rows.Outcome == model.AuditFailed {
			finding.Summary, finding.Help = d.Name+" differs from its query", "verify "+d.Name
			finding.Cause = fmt.Sprintf("%d rows of version %d are missing or unexpected; weir rebuild %s fixes it",
				e.Rows.Differences, e.Version, d.Name)
		} else {
			finding.Summary, finding.Help = d.Name+" differs from the state of its job", "rebuild "+d.Name
			finding.Cause = "the totals in a checkpoint are not those in the table, so the next rows may be wrong"
		}
		all = append(all, finding)
	}
	return all
}
