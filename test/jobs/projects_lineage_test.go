package jobs

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project/openlineage"
)

func TestTheClusterHasTheLineageOfTheFiles(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	posted := make(chan openlineage.Event, 100)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var e openlineage.Event
		if err := json.NewDecoder(r.Body).Decode(&e); err == nil && e.Job.Name == "gold" {
			posted <- e
		}
	}))
	defer receiver.Close()
	f, address := starter(t)
	f.Edit("weir.yaml", "prod: {", fmt.Sprintf("prod: {openlineage: %q, ", receiver.URL))
	outside := newFolder(t)
	outside.Refuses("the cluster has no project", "lineage", "--job-manager", address)
	f.Weir("apply", "--env", "prod")

	files := f.Weir("lineage", "gold.revenue.revenue", "--env", "prod")
	if applied := outside.Weir("lineage", "gold.revenue.revenue", "--job-manager", address); applied != files || !strings.Contains(files, "topic:orders.price") {
		t.Errorf("the files have\n%s\nand the cluster has\n%s", files, applied)
	}

	var printed openlineage.Event
	for line := range strings.Lines(f.Weir("lineage", "--env", "prod", "-o", "openlineage")) {
		var e openlineage.Event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatal(err)
		}
		if e.Job.Name == "gold" {
			printed = e
		}
	}
	select {
	case e := <-posted:
		if e.Type != openlineage.Start || len(e.Outputs) == 0 || !reflect.DeepEqual(e.Outputs, printed.Outputs) || !reflect.DeepEqual(e.Inputs, printed.Inputs) {
			t.Errorf("the leader posts %+v, and the command prints %+v", e, printed)
		}
	case <-time.After(testenv.Patience):
		t.Error("the leader posts nothing")
	}
}
