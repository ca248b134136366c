package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/status"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/schedule/alert"
	"github.com/weirstream/weir/schedule/book"
)

// An alertTest is a project whose channels ops and team are webhooks on the loopback interface.
type alertTest struct {
	reads   int // of datasets
	t       *testing.T
	clock   *clock.Fake
	objects objstore.Store
	project *api.Project
	facts   status.Facts
	alerter *status.Alerter
	leads   func() error

	mu   sync.Mutex
	down string // the channel that fails
	got  []alert.Alert
	to   []string
}

func newAlertTest(t *testing.T, rules ...api.AlertRule) *alertTest {
	r := &alertTest{t: t, clock: clock.NewFake(noon), project: shop(), facts: healthy()}
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r.mu.Lock()
		defer r.mu.Unlock()
		var a alert.Alert
		if channel := req.URL.Path[1:]; channel == r.down || json.NewDecoder(req.Body).Decode(&a) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
		} else {
			r.got, r.to = append(r.got, a), append(r.to, channel)
		}
	}))
	t.Cleanup(hook.Close)
	r.project.Alerts, r.project.Settings = rules, map[string]string{"alerts.ops.webhook": hook.URL + "/ops", "alerts.team.webhook": hook.URL + "/team"}
	r.objects = objstore.NewMem(r.clock.Now)
	r.elect()
	return r
}

// elect replaces the leader.
func (r *alertTest) elect() {
	r.leads = func() error { return nil }
	r.alerter = status.NewAlerter(status.AlerterOptions{Objects: r.objects, Leads: func() error { return r.leads() }, Channels: alert.New, Log: slog.New(slog.DiscardHandler),
		Freshness: func(_ context.Context, _ *api.Project, some []api.Dataset) map[api.Dataset]status.Freshness {
			r.reads += len(some)
			return r.facts.Data
		}})
}

func (r *alertTest) fail(channel string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.down = channel
}

// after lets time pass, evaluates the rules, and compares the alerts that arrive with want.
func (r *alertTest) after(d time.Duration, want string) []alert.Alert {
	r.t.Helper()
	r.clock.Advance(d)
	r.facts.Now = r.clock.Now()
	if err := r.alerter.Pass(r.t.Context(), []*api.Project{r.project}, r.facts); err != nil && !errors.Is(err, errDeposed) {
		r.t.Fatal(err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	got, words := r.got, []string(nil)
	for i, a := range got {
		words = append(words, fmt.Sprint(r.to[i], ":", a.Kind, ":", a.Job, a.Dataset))
	}
	if r.got, r.to = nil, nil; strings.Join(words, " ") != want {
		r.t.Fatalf("got %q, want %q", words, want)
	}
	return got
}

var (
	errDeposed = errors.New("deposed")
	loopRule   = api.AlertRule{Jobs: []string{"clean"}, RestartLoop: true, To: []string{"ops"}}
)

func TestRestartLoopIsOneIncident(t *testing.T) {
	r := newAlertTest(t, loopRule, api.AlertRule{Datasets: []api.Dataset{lineage.Table("silver")}, RestartLoop: true, To: []string{"ops", "team"}})
	r.facts.Jobs["ingest"], r.facts.Jobs["clean"] = failing(fsm.Failed, 9, noon), failing(fsm.Restarting, 2, noon)
	r.after(0, "") // no rule is about ingest, and two failures are no loop
	r.facts.Jobs["clean"] = failing(fsm.Restarting, 3, noon)
	opened := r.after(0, "ops:failed:clean team:failed:clean")
	for _, phase := range []fsm.Phase{fsm.Running, fsm.Restarting, fsm.Failed, fsm.Canceled, fsm.Running} {
		r.facts.Jobs["clean"] = failing(phase, 4, r.clock.Now())
		r.after(3*time.Minute, "")
		r.elect()
	}
	closed := r.after(status.StableAfter, "ops:recovered:clean team:recovered:clean")
	r.after(time.Hour, "")
	r.facts.Jobs["clean"] = failing(fsm.Failed, 1, r.clock.Now())
	next := r.after(0, "ops:failed:clean team:failed:clean")
	if opened[0].Reason != "it keeps restarting: boom" || closed[0].Incident != opened[0].Incident || next[0].Incident == opened[0].Incident {
		t.Errorf("got %+v, %+v and %+v", opened[0], closed[0], next[0])
	}

	r.objects = objstore.NewMem(r.clock.Now) // the negative control: a leader without the stored incidents repeats them
	r.elect()
	r.after(0, "ops:failed:clean team:failed:clean")
	r.project.Alerts = nil
	r.after(0, "ops:recovered:clean team:recovered:clean")
}

func TestStaleness(t *testing.T) {
	r := newAlertTest(t, api.AlertRule{Jobs: []string{"ingest"}, StaleAfter: time.Hour, To: []string{"ops"}})
	r.after(time.Hour, "")
	r.after(time.Second, "ops:late:bronze") // not the job's dead-letter queue
	for _, f := range []status.Freshness{{Unknown: "the lake is down"}, {Updated: r.clock.Now(), Earlier: true}, {Updated: r.clock.Now(), Empty: true}} {
		r.facts.Data[lineage.Table("bronze")] = f
		r.after(time.Minute, "")
	}
	age(r.facts, 0, "bronze")
	r.after(time.Minute, "ops:recovered:bronze")
}

// A table is not read at every pass, and its alert is on time all the same.
func TestStalenessReadsSeldom(t *testing.T) {
	r := newAlertTest(t, api.AlertRule{Jobs: []string{"ingest"}, StaleAfter: time.Hour, To: []string{"ops"}})
	for range 240 {
		r.after(15*time.Second, "")
	}
	r.after(15*time.Second, "ops:late:bronze")
	if r.reads > 12 {
		t.Errorf("the table was read %d times in an hour", r.reads)
	}
}

func TestFailedChecks(t *testing.T) {
	r := newAlertTest(t, api.AlertRule{Datasets: []api.Dataset{lineage.Table("gold")}, FailedChecks: true, To: []string{"ops"}})
	unreached, cleared := runOf("r3", book.Failed, book.Failed, book.UpstreamFailed, book.UpstreamFailed), status.Run{Phase: book.Running, Tasks: map[string]status.Task{"check": {Phase: book.Ready, Tried: true}}}
	for _, step := range []struct {
		runs []status.Run
		want string
	}{
		{[]status.Run{unreached, goodRun}, ""},
		{[]status.Run{badCheckRun, goodRun}, "ops:failed:gold"},
		{[]status.Run{unreached, badCheckRun, goodRun}, ""},
		{[]status.Run{cleared, goodRun}, ""},
		{[]status.Run{goodRun, badCheckRun}, "ops:recovered:gold"},
	} {
		r.facts.DAGs["nightly"] = status.DAG{Runs: step.runs}
		r.after(time.Hour, step.want)
	}
}

func TestAlertsWaitForTheirChannelAcrossLeaders(t *testing.T) {
	rule := loopRule
	rule.To = []string{"ops", "team"}
	r := newAlertTest(t, rule)
	r.fail("ops")
	r.facts.Jobs["clean"] = failing(fsm.Failed, 1, noon)
	r.after(0, "team:failed:clean")
	r.facts.Jobs["clean"] = running()
	r.after(time.Hour, "team:recovered:clean")
	r.elect()
	r.fail("")
	r.after(time.Minute, "ops:failed:clean ops:recovered:clean")

	r.fail("ops")
	r.facts.Jobs["clean"] = failing(fsm.Failed, 1, noon)
	r.after(0, "team:failed:clean")
	r.after(status.SendFor, "")
	r.fail("")
	r.after(time.Minute, "")
}

// The leader checks that it leads before it stores the incident, before it sends, and before it stores that it has.
func TestLeaderIsDeposedAtEachStep(t *testing.T) {
	for checks, byOld := range []string{"", "", "ops:failed:clean"} {
		r := newAlertTest(t, loopRule)
		r.leads = func() error {
			if checks--; checks < 0 {
				return errDeposed
			}
			return nil
		}
		r.facts.Jobs["clean"] = failing(fsm.Failed, 1, noon)
		first := r.after(0, byOld)
		r.elect()
		if again := r.after(time.Minute, "ops:failed:clean"); first != nil && first[0].Incident != again[0].Incident {
			t.Errorf("the repetition is another incident: %s, then %s", first[0].Incident, again[0].Incident)
		}
		r.after(time.Minute, "")
	}
}

func TestStoredIncidents(t *testing.T) {
	r := newAlertTest(t, loopRule)
	const text = `{"version":1,"open":{"shop/job/clean":{"alert":{"incident":"i","kind":"failed","project":"shop","job":"clean","at":"2026-03-01T10:00:00Z"},"to":["team"]}},"unsent":null}`
	if err := r.objects.Put(t.Context(), "projects/incidents.json", strings.NewReader(text), -1); err != nil {
		t.Fatal(err)
	}
	r.after(0, "team:recovered:clean")
}

func TestEachConditionIsAnIncident(t *testing.T) {
	r := newAlertTest(t, loopRule)
	running := func(observed time.Time, kinds ...jobmanager.ConditionKind) {
		j := api.JobInfo{Phase: fsm.Running, Observed: observed}
		for _, kind := range kinds {
			j.Conditions = append(j.Conditions, jobmanager.Condition{Kind: kind, Since: r.clock.Now(), Text: string(kind)})
		}
		r.facts.Jobs["clean"] = status.Job{JobInfo: j}
	}
	running(noon, jobmanager.RetractionsDropped, jobmanager.Behind)
	r.after(0, "ops:failed:clean")
	if got := r.after(time.Minute, "ops:failed:clean"); got[0].Reason != "behind" {
		t.Errorf("got %+v", got)
	}
	r.elect()
	running(r.clock.Now()) // the new leader knows nothing yet
	r.after(time.Second, "")
	running(noon, jobmanager.RetractionsDropped)
	r.after(time.Hour, "ops:recovered:clean")
}

func TestAlertsOfFindings(t *testing.T) {
	silver := []api.Dataset{lineage.Table("silver")}
	r := newAlertTest(t, api.AlertRule{Datasets: silver, Findings: true, To: []string{"ops"}},
		api.AlertRule{Datasets: silver, RestartLoop: true, FailedChecks: true, To: []string{"team"}})
	upstream := api.Problem{ID: "bronze", Kind: "volume", Datasets: []api.Dataset{lineage.Table("bronze")}}
	elsewhere := api.Problem{ID: "bronze/note", Kind: "nulls", Column: "note", Datasets: upstream.Datasets}
	r.facts.Findings = map[string][]api.Problem{"shop": {upstream, elsewhere}}
	r.after(0, "")
	opened := r.after(15*time.Second, "ops:finding:bronze")
	r.after(time.Hour, "")

	r.elect() // the new leader has not read the findings yet
	found := r.facts.Findings
	r.facts.Findings = nil
	r.after(0, "")
	r.facts.Findings = found
	r.after(time.Hour, "")
	r.after(time.Hour, "")
	r.facts.Findings = nil
	if closed := r.after(0, "ops:recovered:bronze"); closed[0].Incident != opened[0].Incident {
		t.Errorf("got %+v and %+v", opened[0], closed[0])
	}
}

// A finding changes the problems and the states of datasets only if its project asks for that.
func TestFindingsAreProblemsOnlyIfStrict(t *testing.T) {
	p, f := shop(), healthy()
	bronze, silver := lineage.Table("bronze"), lineage.Table("silver")
	f.Findings = map[string][]api.Problem{"shop": {{
		ID: "bronze/net", Kind: "nulls", Column: "net", Datasets: []api.Dataset{bronze}, Downstream: []api.Dataset{silver},
	}}}
	for strict, want := range map[bool]string{false: "0 1", true: "1 0 bronze:broken silver:stale"} {
		p.Checks.StrictFindings = strict
		s := status.Decide(p, []*api.Project{p}, f, nil)
		got := fmt.Sprint(len(s.Problems), len(s.Findings))
		for _, d := range s.Datasets {
			if d.State != api.DatasetOK {
				got += fmt.Sprint(" ", d.Dataset, ":", d.State)
			}
		}
		if got != want {
			t.Errorf("strict %t: got %q, want %q", strict, got, want)
		}
	}
}
