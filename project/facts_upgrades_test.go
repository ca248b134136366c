package project

import (
	"encoding/json"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/api"
)

// upgradingCluster lists one job, whose upgrade lasts for a number of requests.
type upgradingCluster struct{ requests int }

func (c *upgradingCluster) RoundTrip(*http.Request) (*http.Response, error) {
	j := api.JobInfo{Pipeline: "orders", Pack: "new"}
	if c.requests > 0 {
		c.requests--
		j.Pack, j.Notes = "old", []string{UpgradeNote}
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	err := json.NewEncoder(w).Encode(api.Jobs{Jobs: []api.Job{{JobInfo: j}}})
	return w.Result(), err
}

// A plan compares the files with the code that an interrupted apply leaves, and gives up on a stuck upgrade.
func TestPlanAwaitsUpgrades(t *testing.T) {
	for _, tt := range []struct {
		name       string
		state      api.ApplyState
		owns, want string
		requests   int
	}{
		{"slow", api.Applying, "orders", "new", 100},
		{"stuck", api.Applying, "orders", "the cluster is still upgrading the job orders after 2m0s", math.MaxInt},
		{"another project's job", api.Applying, "carts", "old", 1},
		{"not interrupted", api.Applied, "orders", "old", 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			options := api.Options{Addresses: []string{"127.0.0.1:1"}, Transport: &upgradingCluster{tt.requests}}
			client, err := api.NewClient(options)
			if err != nil {
				t.Fatal(err)
			}
			record := api.Project{State: tt.state, Resources: []api.Resource{{Kind: api.JobResource, Name: tt.owns}}}
			var got string
			if jobs, err := (&observer{cluster: client}).readJobs(t.Context(), record); err != nil {
				got = err.Error()
			} else {
				got = jobs["orders"].Pack
			}
			if !strings.HasPrefix(got, tt.want) {
				t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
			}
		})
	}
}
