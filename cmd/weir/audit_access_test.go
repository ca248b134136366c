package main

import (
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
