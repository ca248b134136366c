package mainjob

import (
	"github.com/weirstream/weir/connectors/delta"
	deltadriver "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/kafka"
	kafkadriver "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/stream"
)

// Clean is what is kept of a Record.
type Clean struct {
	ID      int64
	User    string
	Kind    string
	Product int64
	Price   float64
	At      int64
}

// KafkaCleaned keeps some records, and some of their fields, in a table.
func KafkaCleaned(g *stream.Graph) error {
	some := stream.Filter(fromKafka(g, Topic, kafka.End(kafka.Latest())), "where", func(r Record) bool { return r.Price >= 100 })
	rows := stream.Map(some, "select", func(r Record) Clean { return Clean{r.ID, r.User, r.Type, r.Product, r.Price, r.At} })
	stream.Write(rows, "table", delta.Table("bench/clean"))
	return nil
}

const cleanFlow = `flow: clean
source:
  kafka: {topic: ` + Topic + `, until_end: true, fields: {id: long, user: string, type: string, product: long, price: double, at: long}}
steps:
  - where: price >= 100
  - select: {id: id, user: user, kind: type, product: product, price: price, at: at}
sink:
  delta: {table: bench/clean}
`

// KafkaCleanedByFlow is KafkaCleaned without Go.
func KafkaCleanedByFlow(g *stream.Graph) error {
	connectors := spec.NewRegistry(kafkadriver.Spec(), deltadriver.Spec(nil)) // only to compile; a worker has its own
	f, err := flowjob.Parse(connectors, "clean.yaml", []byte(cleanFlow))
	if err != nil {
		return err
	}
	return f.Graph(g)
}
