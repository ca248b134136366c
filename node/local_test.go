package node_test

import (
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/local"
)

// Package local assembles its released types from the parts of a leader. Go silently drops a method that two embedded
// parts have, so this lists them all. The test is here because one of its own would link all of node again.
func TestLocalHasItsReleasedMethods(t *testing.T) {
	for typ, names := range map[reflect.Type]string{
		reflect.TypeFor[*local.Cluster](): `
		Billing Book ChangeViews CheckSavepointTarget CheckSystems ClearRun Close ConnectKafka
		CopySavepoint CreateToken DAGFolders Erasures Indexes JobLog JobLogHas KafkaSettings Lake LakeAccess Log
		MarkTasks MayInspect MayQuote MayRead MayRefer MayUseTopic Members Overview Permit Preview Processes Profile
		ProjectFiles ProjectStatus Projects Protocol PutProject PutProjectFiles Rebuild Recover Renew
		RequiresSignatures Restore Run Schedules Secrets Serve Settings SettingsWith StartRun State SubmitDAG
		Suspend TaskLog TimeFilterNotes Tokens Trends Upgrade Wait WhileChanging`,
		reflect.TypeFor[*local.JobManager](): `
		Address Alone Close Failed JobManagers Jobs Leader Leads NodeKeys Readiness RemoveJobManager Removed
		ServeHTTP Tokens`,
	} {
		for name := range strings.FieldsSeq(names) {
			if _, ok := typ.MethodByName(name); !ok {
				t.Errorf("%v has no method %s", typ, name)
			}
		}
	}
}

// Each part that local.Cluster embeds is set, and a job manager shows the same Cluster as it gives to its API.
func TestLocalClusterHasAllParts(t *testing.T) {
	t.Parallel()
	served := make(chan *local.Cluster, 1)
	j, err := local.StartJobManager(t.Context(), local.JobManagerOptions{
		Options: local.Options{Dir: t.TempDir(), TaskManagers: "127.0.0.1:0"},
		API: func(c *local.Cluster) http.Handler {
			served <- c
			return http.NotFoundHandler()
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	testenv.Eventually(t, "the election", func() bool { return j.Leads() != nil })
	c := <-served
	if j.Leads() != c {
		t.Error("Leads returns another Cluster than the API has got")
	}
	for field, value := range reflect.ValueOf(c).Elem().Fields() {
		if value.IsNil() {
			t.Errorf("%s is not set", field.Name)
		}
	}
}
