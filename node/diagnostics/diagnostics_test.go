package diagnostics

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/job"
)

// fakeCluster has the task managers new, which answers, old, which is too old to, and silent.
type fakeCluster struct {
	Jobs
	service *Service
	term    dataflow.Term // that the answers of new pretend to be for
}

func (*fakeCluster) Term() dataflow.Term { return 2 }

func (*fakeCluster) members() []remote.Member {
	return []remote.Member{
		{Node: "1", Name: "new"},
		{Node: "3", Name: "silent"},
	}
}

func (f *fakeCluster) Send(m control.Message) {
	answer := control.Diagnosis{Shared: true}
	switch m := m.(type) {
	case control.FlushLog:
		answer.To, answer.ID = m.To, m.ID
	case control.TakeProfiles:
		answer.To, answer.ID = m.To, m.ID
	}
	answer.ID += (int64(f.term) - int64(f.Term())) << 32
	if answer.Node == "1" {
		f.service.Deliver(answer)
	}
}

func newFakeCluster() (*fakeCluster, jobmanager.Info) {
	f := &fakeCluster{term: 2}
	f.service = New(Options{
		Node: "leader", Jobs: f, TaskManagers: f, Members: f.members, Store: objstore.NewMem(nil), Secrets: secret.New(""),
	})
	info := jobmanager.Info{ID: "j"}
	for _, m := range f.members() {
		info.Shares = append(info.Shares, job.Share{Node: m.Node, Subtasks: 1})
	}
	return f, info
}

// A node that does not answer is named. One that does not exist is refused.
func TestNodesThatCannotBeAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, info := newFakeCluster()
		got, err := f.service.Profile(t.Context(), info, api.ProfileRequest{})
		nodes := got.Nodes
		if err != nil || len(nodes) != 2 || !nodes[0].Shared || nodes[0].Error != "" ||
			!strings.Contains(nodes[1].Error, "did not answer") {
			t.Errorf("got %+v, %v", nodes, err)
		}
		for node, want := range map[string]string{
			"new": "", "3": `"silent" did not answer`,
		} {
			_, warnings, err := f.service.JobLog(t.Context(), info, joblog.Query{Node: node})
			if err != nil || len(warnings) != min(1, len(want)) || !strings.Contains(strings.Join(warnings, ""), want) {
				t.Errorf("%s: the warnings are %q, want %q: %v", node, warnings, want, err)
			}
		}
		_, _, logErr := f.service.JobLog(t.Context(), info, joblog.Query{Node: "typo"})
		_, profileErr := f.service.Profile(t.Context(), info, api.ProfileRequest{Node: "typo"})
		for _, err := range []error{logErr, profileErr} {
			if !errors.Is(err, api.InvalidRequest) || !strings.Contains(err.Error(), "new, silent") {
				t.Errorf("an unknown node: got %v", err)
			}
		}
	})
}

func TestAnswerToAnEarlierLeaderIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, info := newFakeCluster()
		f.term = 1
		got, err := f.service.Profile(t.Context(), info, api.ProfileRequest{Node: "new"})
		if err != nil || len(got.Nodes) != 1 || !strings.Contains(got.Nodes[0].Error, "did not answer") {
			t.Errorf("got %+v, %v", got.Nodes, err)
		}
	})
}
