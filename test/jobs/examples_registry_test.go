package jobs

import "testing"

func TestRegistry(t *testing.T) {
	t.Parallel()
	const order = `{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, {"name": "quantity", "type": "int"},
		{"name": "card", "type": "string"}`
	const first, second = order + `]}`, order + `, {"name": "due", "type": {"type": "int", "logicalType": "date"}}]}`
	w := newWorld(t, "orders")
	w.StartFile(flowExamples + "registry.yaml")
	w.Send("orders", w.Avro(first, `{"id": 1, "quantity": 2, "card": "4111"}`), w.Avro(first, `{"id": 2, "quantity": 0, "card": "4111"}`))
	w.Expect("bronze/orders", "id quantity", `{"id":1,"quantity":2}`)

	w.Send("orders", w.Avro(second, `{"id": 3, "quantity": 1, "card": "4111", "due": 20000}`), w.Avro(first, `{"id": 4, "quantity": 1, "card": ""}`))
	w.Expect("bronze/orders", "id due", `{"id":1,"due":null}`, `{"id":3,"due":"2024-10-04"}`, `{"id":4,"due":null}`)
	w.ExpectColumns("bronze/orders", "_rescued:string,quantity:integer,id:long,due:date")
}
