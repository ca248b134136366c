package lineage

import (
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/taskmanager/pack"
)

func TestAGoJobHasTheInputsThatReachEachSink(t *testing.T) {
	type sale struct {
		ID   int64     `json:"id"`
		Note *string   `json:"note"`
		At   time.Time `json:"at"`
	}
	job, err := stream.Build(nil, func(g *stream.Graph) error {
		stream.Write(stream.Read(g, "sales", kafka.Topic("sales", stream.JSON[sale]())), "keep", delta.Table("bronze/sales", delta.Upsert("at", "id")))
		stream.Write(stream.Read(g, "old", delta.Read[sale]("old/sales")), "send", kafka.To("resent"))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	g, err := pack.Describe(job)
	if err != nil {
		t.Fatal(err)
	}
	compare(t, show(OfGraph(&g, registry.WithoutMySQLDrivers(nil))), `
bronze.sales (change) <- topic:sales
  id long:
  note string:
  at timestamp:
topic:resent (append) <- old.sales+
  id long:
  note string:
  at timestamp:`)
}
