package web

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

const rewriteRoutes = "go test ./web -run Reference -rewrite"

var rewrite = flag.Bool("rewrite", false, "rewrite docs/reference/routes.md")

const routesIntroduction = `# REST routes

<!-- Generated from the code. Do not edit; run: ` + rewriteRoutes + ` -->

These are all operations of the [REST API](rest.md), each with the lowest [role](security.md#tokens-and-roles) that may
call it.

| Route | Role | What it does |
|---|---|---|
`

// The page of routes lists every operation.
func TestReferenceRoutes(t *testing.T) {
	const page = "../docs/reference/routes.md"
	operations := slices.DeleteFunc(new(server).operations(), func(op operation) bool { return op.name == "" })
	slices.SortFunc(operations, func(a, b operation) int {
		_, pathA := a.methodAndPath()
		_, pathB := b.methodAndPath()
		return cmp.Or(cmp.Compare(pathA, pathB), cmp.Compare(a.route, b.route))
	})
	var want strings.Builder
	want.WriteString(routesIntroduction)
	for _, op := range operations {
		fmt.Fprintf(&want, "| `%s` | %s | %s. |\n", op.route, cmp.Or(string(op.role), "none"), op.summary)
	}
	if *rewrite {
		if err := os.WriteFile(page, []byte(want.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want.String() {
		t.Errorf("%s is stale: rewrite it with: %s", page, rewriteRoutes)
	}
}
