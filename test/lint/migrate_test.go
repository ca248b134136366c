package lint

import (
	"slices"
	"testing"
)

// restorers are the packages that restore or open stored things, and what they convert.
var restorers = map[string]string{
	"catalog":                 "locations with a #",
	"connectors/files/driver": "positions",
	"flow/flowjob":            "the dialect of a stored flow",
	"node":                    "who submitted a running job",
	"node/statetable":         "tables of exported state",
	"project":                 "the SQL files of a stored revision",
	"project/change":          "the definitions of the views in a checkpoint",
	"project/sqljob":          "the members and the text of a stored SQL job",
	"sql":                     "the definition of a materialized view",
	"sql/exec/aggregate":      "groups, and the windows of flows",
	"sql/exec/join":           "the rows of timed joins and range joins",
	"sql/exec/order":          "the rows that wait to be sorted",
	"sql/internal/lake":       "the query of a stored view",
	"sql/internal/matview":    "the types of a view with a schedule",
	"sql/internal/verify":     "the values of a view that an earlier planner has planned",
	"taskmanager/pack":        "the manifests of Go packs",
}

// Only the code that restores or opens stored things knows the forms of earlier releases.
func TestOnlyRestorersMigrate(t *testing.T) {
	report(t, "stored things are converted once, where they are opened. "+
		"Cure: convert there, and list that package in test/lint/migrate_test.go", migrationFaults(mustPackages(t)))

	planted := &pkg{ImportPath: module + "/sql/optimize", Imports: within("internal/migrate")}
	if got := migrationFaults([]*pkg{planted}); len(got) != 1 {
		t.Errorf("the planted import is reported as %q", got)
	}
}

func migrationFaults(pkgs []*pkg) (bad []string) {
	for _, p := range pkgs {
		imports := slices.ContainsFunc(p.Imports, func(to string) bool { return matches(within("internal/migrate"), to) })
		switch listed := restorers[p.dir()] != ""; {
		case imports && !listed:
			bad = append(bad, p.dir()+" imports internal/migrate")
		case listed && !imports:
			bad = append(bad, p.dir()+" is listed, and migrates nothing")
		}
	}
	return bad
}
