package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
)

// A job whose record does not say who submitted it is listed before an upgrade if it would lose its access, and is
// suspended afterwards.
func TestAuditListsJobsThatLoseAccess(t *testing.T) {
	r := startGuarded(t, node.Options{})
	anna := "--token=" + must(r.keeper.Create("anna", token.Submitter, 0))
	landing := t.TempDir()
	flow := "flow: copy\nsource: {files: {path: " + landing + ", watch: 1s, fields: {n: long}}}\n" +
		"steps: [{select: [n]}]\nsink: {delta: open.copy}\n"
	r.ok("run", r.write("copy.yaml", flow), anna)
	r.must(r.Jobs.SetAccess(t.Context(), r.Jobs.Live("copy"), fsm.Access{}))
	r.says("have the privileges", "audit", "--access")

	names := must(catalog.Open(t.Context(), must(r.Lake()), clock.Wall()))
	r.must(names.Grant(t.Context(), catalog.Person{Admin: true}, catalog.Change{On: catalog.OnDatabase("hr")}))
	r.says("have the privileges", "audit", "--access", "--files-allow", landing)
	r.export()
	expectOutput(t, "!audit --access", "job copy lost anna submitted it", "files.allow")

	r.options.Secret = clusterSecret // only now does the leader watch its jobs
	r.start()
	r.eventually("the job is suspended", func() bool { return r.Jobs.Live("copy").Phase == fsm.Suspended })
	r.says("anna submitted it", "info", "copy", anna)
	r.start()
	if j := r.Jobs.Live("copy"); j.Phase != fsm.Suspended || j.Access.Denied == "" {
		t.Errorf("under a new leader, the job is %s with %+v", j.Phase, j.Access)
	}
	r.ok("stop", "copy")
}

// A job that no record and no audit log attributes goes on. It fails the status while it needs a grant, until an apply
// takes it over. An apply also takes over a job whose submitter has lost a privilege.
func TestAnApplyTakesOverAJobWithoutAccess(t *testing.T) {
	landing := t.TempDir()
	r := startGuarded(t, node.Options{Settings: map[string]string{"files.allow": landing}})
	r.must(os.MkdirAll(r.path("shop/flows"), 0o700))
	locate := func() {
		r.write("shop/weir.yaml", fmt.Sprintf("project: shop\nenvironments: {prod: {cluster: %q}}\n", r.url))
		r.export()
	}
	r.write("shop/flows/copy.yaml", "flow: copy\nsource: {files: {path: "+landing+", watch: 1s, fields: {n: long}}}\n"+
		"steps: [{select: [n]}]\nsink: {delta: hr.copy}\n")
	locate()
	r.Setenv("WEIR_ENV", "prod")
	r.Chdir(r.path("shop"))
	if plan := r.ok("apply", "--yes"); strings.Contains(plan, "findings, audit or erasure") {
		t.Errorf("the first apply changes the default checks:\n%s", plan)
	}
	r.must(r.Jobs.SetAccess(t.Context(), r.Jobs.Live("copy"), fsm.Access{}))
	lake := must(r.Lake())
	r.stop()
	r.must(os.RemoveAll(filepath.Join(lake, "_audit")))
	r.must(os.Remove(filepath.Join(r.options.Dir, "audit.log")))
	r.options.Secret = clusterSecret // only now does the leader watch its jobs
	r.start()
	locate()
	r.says("have the privileges", "audit", "--access", "--files-allow", landing)

	names := must(catalog.Open(t.Context(), lake, clock.Wall()))
	r.must(names.Grant(t.Context(), catalog.Person{Admin: true}, catalog.Change{On: catalog.OnDatabase("hr")}))
	r.eventually("the job runs, and is marked", func() bool {
		j := r.Jobs.Live("copy")
		return j.Phase == fsm.Running && j.Access.Unchecked
	})
	expectOutput(t, "!status", "runs without a check of its privileges")
	expectOutput(t, "!audit --access --files-allow "+landing, "its submitter is unknown")
	takeOver := func(why string) {
		t.Helper()
		r.says(why, "apply", "--yes")
		r.eventually("a status without problems", func() bool {
			_, err := r.try("status")
			return err == nil
		})
		if j := r.Jobs.Live("copy"); j.Access != (fsm.Access{Submitter: "cluster secret"}) {
			t.Errorf("after the apply, the job has %+v", j.Access)
		}
	}
	takeOver("its submitter is unknown")

	r.must(r.Jobs.SetAccess(t.Context(), r.Jobs.Live("copy"), fsm.Access{Submitter: "anna|revoked"}))
	r.eventually("the job is suspended", func() bool { return r.Jobs.Live("copy").Phase == fsm.Suspended })
	takeOver("its submitter has lost a privilege")
}
