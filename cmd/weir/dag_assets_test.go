package main

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/test/rig"
)

func TestAssetsAndConfOnTheCommandLine(t *testing.T) {
	t.Parallel()
	c := startGuarded(t, node.Options{})
	rig.Check(t, c.Scheduler.SubmitDAG(t.Context(), schedule.DAG{
		Name: "d", SDK: &schedule.SDK{Python: "python3", File: "d.py"}, Tasks: []schedule.Task{{Name: "a"}},
		Schedule: schedule.Schedule{Assets: &schedule.AssetCondition{Asset: &schedule.Asset{Name: "orders", URI: "file:///orders"}}},
	}, "ann"))
	for _, tt := range []struct{ command, want string }{
		{`dag run d --conf {"n":[17]} --run-id repair --logical-date 2024-01-31`, "manual-1"},
		{"dag runs d", "2024-01-31"},
		{"dag runs d repair --output json", `"conf"`},
		{"dag assets", "file:///orders"},
		{`dag assets orders --emit --extra {"rows":3}`, "event 1 of orders"},
		{"dag assets file:///orders", `{"rows":3}`},
	} {
		if got := c.ok(strings.Fields(tt.command)...); !strings.Contains(got, tt.want) {
			t.Errorf("weir %s: %s\nwant %q", tt.command, got, tt.want)
		}
	}
	c.eventually("the run of the event", func() bool { return strings.Contains(c.ok("dag", "runs", "d"), "asset-2") })
	c.refuses("want a JSON object", "dag", "run", "d", "--conf", "{")
	c.refuses("has this run id", "dag", "run", "d", "--run-id", "repair")
	c.refuses("0 assets", "dag", "assets", "other")
}
