package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/node/steps"
	"github.com/weirstream/weir/project/jobfile"
)

// This file implements weir audit --access. It decides on this machine, and asks the cluster only for what the previous
// release tells too, so that it can run before an upgrade.

// An accessFinding is a job or a DAG that lacks access, or that cannot be checked.
type accessFinding struct {
	Kind      string `json:"kind"`
	Name      string `json:"name"`
	Submitter string `json:"submitted_by,omitempty"`
	Lost      bool   `json:"lost"` // false: it could not be checked
	Reason    string `json:"reason"`
}

// An accessReview compares the jobs and DAGs of a cluster with the privileges of their submitters.
type accessReview struct {
	api      *api.Client
	guard    *access.Guard
	tokens   []api.Token
	findings []accessFinding
}

// reviewAccess prints the findings, and fails if a job or a DAG lacks access. allowed is the setting files.allow.
func reviewAccess(ctx context.Context, c *client.Conn, allowed string) error {
	r, err := newAccessReview(ctx, c, allowed)
	if err == nil {
		err = r.run(api.WithCredentials(ctx))
	}
	if err != nil {
		return err
	}
	err = c.Print(r.findings, func(w io.Writer) {
		if len(r.findings) == 0 {
			fmt.Fprintln(w, "the submitters of all jobs and DAGs have the privileges that those need")
			return
		}
		fmt.Fprintln(w, "KIND\tNAME\tACCESS\tREASON")
		for _, f := range r.findings {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", f.Kind, f.Name, map[bool]string{true: "lost", false: "unknown"}[f.Lost], f.Reason)
		}
	})
	if err == nil && slices.ContainsFunc(r.findings, func(f accessFinding) bool { return f.Lost }) {
		return errors.New("some jobs or DAGs lack access: grant what they need, or let a user who has it submit them")
	}
	return err
}

func newAccessReview(ctx context.Context, c *client.Conn, allowed string) (*accessReview, error) {
	settings := map[string]string{"files.allow": allowed}
	if err := access.CheckSettings(settings); err != nil {
		return nil, err
	}
	tokens, err := c.API.Tokens(ctx)
	if err != nil {
		return nil, err
	}
	lake, err := c.Lake(ctx)
	if err != nil {
		return nil, err
	}
	connections, err := c.API.Connections(ctx)
	if err != nil {
		return nil, err
	}
	for _, known := range connections.Connections { // the checks ask only whether the cluster has one
		settings["connections."+known.Kind+"."+known.Name+".name"] = known.Name
	}
	files := access.NewFileRules(settings, secret.DefaultDir, secret.DefaultDir, secret.DefaultDir)
	guard := access.NewGuard(access.Options{
		Lake: lake, Files: files, Settings: settings, Connectors: builtin.Connectors,
		Secrets: secret.New(c.Target.SecretsDir()),
	})
	return &accessReview{api: c.API, guard: guard, tokens: tokens.Tokens, findings: []accessFinding{}}, nil
}

func (r *accessReview) run(ctx context.Context) error {
	all, err := r.api.Jobs(ctx)
	if err != nil {
		return err
	}
	var jobs []jobmanager.Info
	newest := map[string]jobmanager.Info{}
	for _, j := range all.Jobs {
		jobs, newest[string(j.Pipeline)] = append(jobs, j.JobInfo), j.JobInfo
	}
	search := func(q audit.Query) ([]audit.Entry, error) { return r.search(ctx, q) }
	submitters, err := node.SubmittersInAuditLog(jobs, search)
	if err != nil {
		return err
	}
	if err := r.checkDAGs(ctx, newest); err != nil {
		return err
	}
	for _, j := range jobs {
		name, by := string(j.Pipeline), submitters[string(j.Pipeline)]
		if j.Phase.Terminal() || newest[name].ID != j.ID {
			continue
		}
		f := accessFinding{Kind: "job", Name: name, Submitter: j.Submitter}
		switch {
		case j.Denied != "":
			f.Lost, f.Reason = true, j.Denied
			r.findings = append(r.findings, f)
		case j.Submitter != "": // the cluster checks it itself
		default:
			if err := r.checkJob(ctx, f, by, true, j); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkDAGs checks the last job of each task that runs one, and takes those out of newest.
func (r *accessReview) checkDAGs(ctx context.Context, newest map[string]jobmanager.Info) error {
	dags, err := r.api.DAGs(ctx, api.DAGParams{})
	if err != nil {
		return err
	}
	me, err := r.api.Me(ctx, api.MeParams{})
	if err != nil {
		return err
	}
	for _, listed := range dags.DAGs {
		d, err := r.api.DAG(ctx, listed.Name, api.DAGParams{})
		if err != nil {
			return err
		}
		if me.SignedPacks && slices.ContainsFunc(d.Tasks, runsCode) {
			const reason = "it runs only if it was submitted with --sign, which the cluster does not tell"
			r.findings = append(r.findings, accessFinding{Kind: "dag", Name: d.Name, Submitter: d.By, Reason: reason})
		}
		for _, t := range d.Tasks {
			if !runsJob(t) || d.By == "" {
				continue
			}
			f := accessFinding{Kind: "dag", Name: d.Name + "/" + t.Name}
			pipeline := strings.ReplaceAll(d.Name+"-"+t.Name, ".", "-")
			j, hasRun := newest[pipeline]
			delete(newest, pipeline)
			if !hasRun {
				f.Submitter, f.Reason = d.By, "the cluster remembers no job "+pipeline+": compare its file with SHOW GRANTS"
				r.findings = append(r.findings, f)
			} else if err := r.checkJob(ctx, f, d.By, false, j); err != nil {
				return err
			}
		}
	}
	return nil
}

func runsJob(t api.Task) bool  { return strings.HasPrefix(t.Does, "job ") }
func runsCode(t api.Task) bool { return !runsJob(t) && t.Does != "waits" && t.Does != "nothing" }

// checkJob adds f to the findings unless a user may run a job. by is a token.Caller.Reference if exact is set, and
// otherwise the name of a DAG's submitter. It is empty if the submitter is unknown.
func (r *accessReview) checkJob(ctx context.Context, f accessFinding, by string, exact bool, j jobmanager.Info) error {
	who, signsOn, err := r.identify(ctx, token.NameOf(by))
	if err != nil {
		return err
	}
	if exact && who.Reference() != by {
		who.Role = token.Anyone
	}
	s := &jobmanager.Submission{Graph: j.Plan.Graph}
	s.Params, s.Settings = j.Params, j.Settings
	endpoints, unplanned := r.endpoints(ctx, j)
	lost, err := r.guard.LostAccess(ctx, who, s, endpoints)
	switch f.Submitter = who.Name; {
	case err != nil:
		return err
	case lost != "" && by == "":
		f.Lost, f.Reason = true, jobmanager.UncheckedReason
	case lost != "" && signsOn:
		f.Reason = lost + ", unless one of their groups has it"
	case lost != "":
		f.Lost, f.Reason = true, lost
	case unplanned != nil && who.Role != token.Admin:
		f.Reason = "its lookup tables are unknown: " + unplanned.Error()
	default:
		return nil
	}
	r.findings = append(r.findings, f)
	return nil
}

// identify returns the holder of a name, and whether they use single sign-on, whose groups the cluster does not tell.
func (r *accessReview) identify(ctx context.Context, name string) (who token.Caller, signsOn bool, _ error) {
	if name == "" {
		return access.UnknownSubmitter, false, nil
	}
	i := slices.IndexFunc(r.tokens, func(t api.Token) bool { return t.Name == name })
	if i < 0 {
		return token.WithoutToken(name), false, nil
	}
	me, err := r.api.Me(ctx, api.MeParams{Name: name})
	return token.Caller{Name: name, ID: me.KnownID, Role: token.Role(r.tokens[i].Role)}, r.tokens[i].SingleSignOn, err
}

// endpoints plans a flow or an SQL job from its stored text.
func (r *accessReview) endpoints(ctx context.Context, j jobmanager.Info) (none access.Endpoints, _ error) {
	if !steps.IsFile(&j.Plan.Graph) {
		return none, nil
	}
	stored, err := r.api.Flow(ctx, string(j.ID))
	if err != nil || stored.Text == nil {
		return none, err
	}
	d, err := jobfile.Open(builtin.Connectors(), string(j.Pipeline), stored.Text)
	if err != nil {
		return none, err
	}
	p, err := d.Plan(j.Params)
	if err != nil {
		return none, err
	}
	return node.EndpointsOf(builtin.Connectors(), p)
}

// search returns all pages of a search of the audit log.
func (r *accessReview) search(ctx context.Context, q audit.Query) (all []audit.Entry, _ error) {
	for p := (api.AuditParams{Since: q.Since.Format(time.RFC3339), Object: q.Object}); ; {
		page, err := r.api.SearchAuditLog(ctx, p)
		if err == nil && page.Warning != "" {
			err = errors.New(page.Warning)
		}
		for _, e := range page.Changes {
			by := audit.Actor{Who: e.Who, ID: e.UserID}
			all = append(all, audit.Entry{At: e.At, Actor: by, What: e.What, With: e.With, Status: e.Status})
		}
		if p.Until = page.Next; err != nil || page.Next == "" {
			return all, err
		}
	}
}
