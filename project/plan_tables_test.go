package project

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/taskmanager/pack"
)

func TestGoJobRetypesOnlyTheColumnsThatItsPackTells(t *testing.T) {
	type row struct {
		ID    *string
		Count uint64
		Shop  string `weir:"shop-name"`
	}
	job, err := stream.Build(nil, func(g *stream.Graph) error {
		stream.Write(stream.Read(g, "in", delta.Read[row]("a")), "out", delta.Table("b"))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	g, err := pack.Describe(job)
	if err != nil {
		t.Fatal(err)
	}
	j := Job{Outputs: lineage.OfGraph(&g, testConnectors)}
	got := j.goColumns(lineage.Table("b"), []api.Column{{Name: "id", Type: "long"}, {Name: "count"}, {Name: "shop-name"}})
	if want := []api.Column{{Name: "id", Type: "string"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
