package bench

import (
	"context"
	"strings"
	"testing"
)

// Every workload that moves rows has its parts, so a new one must be given some.
func TestEveryWorkloadHasParts(t *testing.T) {
	o := PartsOptions{Workloads: PartsWorkloads(), Events: 3000, StateBudget: 64 << 20, Tell: func(WorkloadParts) {},
		Whole: func(context.Context, string) (float64, error) { return 0.003, nil }}
	r, err := Parts(t.Context(), o)
	if err != nil || len(r.Workloads) != len(o.Workloads) {
		t.Fatalf("%d of %d workloads, %v", len(r.Workloads), len(o.Workloads), err)
	}
	for _, w := range r.Workloads {
		if w.Make <= 0 || w.Share != w.Parts/w.Whole || strings.HasSuffix(w.Workload, "delta") && w.Encode <= 0 {
			t.Errorf("%+v", w)
		}
	}
	o.Workloads = []string{"q0", "q99"}
	if _, err := Parts(t.Context(), o); err == nil || !strings.Contains(err.Error(), `no workload "q99": there are q0, q1`) {
		t.Errorf("an unknown workload: %v", err)
	}
}
