package jobs

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/test/rig"
)

// This file writes the input of a history, to the topics and to the oracle's record.
//
// The shop 0 always exists, the shops 1 to 4 come and go, and the shop 5 never exists. After each apply two new shops
// open, whose rows depend on no earlier input.

// freshShop returns the first of the two shops that open after an edit.
func freshShop(edit int) int { return 10 * (edit + 2) }

// someShop returns one that has opened.
func (w *editWorld) someShop() int {
	return pick(w.r, w.r.IntN(6), w.r.IntN(6), freshShop(w.r.IntN(w.round+2)-1)+w.r.IntN(2))
}

// noteKey is called before input with a key is written.
func (w *editWorld) noteKey(column string, value int) {
	if key := fmt.Sprint(column, "=", value); w.born[key].IsZero() {
		w.born[key] = clock.Wall().Now()
	}
}

// send writes a record, which is a marker unless that is 0. In some histories, other records may be bad.
func (w *editWorld) send(partition, shop int, marker int64) {
	id, era, flaw := len(w.partition), firstEra+len(w.revisions), ""
	qty, price, tag := fmt.Sprint(1+w.r.IntN(8)), fmt.Sprint(w.r.IntN(20)), pick(w.r, "a", "b")
	if marker == 0 && w.r.IntN(7) == 0 {
		qty = "null"
	}
	if marker == 0 && w.flawed {
		flaw = pick(w.r, "", "", "", "", "", unreadableField, missingField, "cut")
	}
	field, stored := fmt.Sprintf(`, "w": %d`, marker), fmt.Sprint(marker)
	switch flaw {
	case unreadableField:
		field, stored = `, "w": "none"`, "NULL"
	case missingField:
		field, stored = "", "NULL"
	}
	value := fmt.Appendf(nil, `{"id": %d, "shop": %d, "qty": %s, "price": %s, "tag": %q, "era": %d, "ts": %q%s}`,
		id, shop, qty, price, tag, era, w.eventTime(), field)
	if flaw == "cut" {
		value = value[:5]
	} else {
		w.duck.exec("INSERT INTO %s VALUES (%d, %d, %s, %s, '%s', %d, %s, %d, '%s')",
			w.orders, id, shop, qty, price, tag, era, stored, w.minute, flaw)
	}
	w.noteKey("id", id)
	w.noteKey("shop", shop)
	w.broker.Produce(&kgo.Record{Topic: "orders", Partition: int32(partition), Value: value})
	w.partition = append(w.partition, int32(partition))
	clear(w.answers)
}

func (w *editWorld) putShop(shop, staff int, marker int64) {
	w.noteKey("shop", shop)
	w.database.put(shop, staff, marker)
}

func (w *editWorld) changeShop() {
	w.putShop(pick(w.r, 1+w.r.IntN(4), freshShop(w.round)+1), w.r.IntN(12)-4, 0)
}

// begin writes the input from before the first apply.
func (w *editWorld) begin(first edit) {
	w.round, w.flawed = -1, first.draft.errors != ""
	for era := range editsPerHistory + 1 {
		w.putShop(firstEra+era, 1, 0)
	}
	for shop := range 5 {
		w.putShop(shop, w.r.IntN(8), 0)
	}
	for range 8 {
		w.send(w.r.IntN(w.site.partitions), w.r.IntN(6), 0)
	}
	w.sendRound(-1)
	w.expirable = [2]int{6, 0}
}

// sendRound writes the input that follows an edit. It ends with a marker in each partition, which closes the window.
func (w *editWorld) sendRound(edit int) {
	w.expirable, w.lastRound = w.lastRound, [2]int{len(w.partition), w.database.events}
	if edit > 0 {
		w.putShop(firstEra+edit-1, 2, 0)
	}
	w.round = edit
	w.changeShop()
	shop := freshShop(edit)
	w.putShop(shop, w.r.IntN(8), marker(edit, freshMarker))
	for _, shop := range []int{w.someShop(), w.someShop(), shop, shop + 1, shop + w.r.IntN(2)} {
		w.send(w.r.IntN(w.site.partitions), shop, 0)
	}
	w.send(0, shop, marker(edit, freshMarker))
	w.minute++
	for partition := range w.site.partitions {
		w.send(partition, shop, marker(edit, lastMarker+partition))
	}
}

// expire deletes the oldest records of the topics, as their retention would. It spares the last two rounds, and waits
// for the archives.
func (w *editWorld) expire() {
	var offsets kadm.Offsets
	if w.site.archive && len(w.revisions) > 0 {
		awaitRows(w.t, w.cluster.program.Path("lake/_archive/orders"), int64(len(w.partition)-w.gap))
	}
	// With a database, only some drafts read the topic of shops, so it may have no archive.
	if w.site.postgres == "" && len(w.revisions) > 0 {
		if w.site.archive {
			awaitRows(w.t, w.cluster.program.Path("lake/_archive/shops"), int64(w.database.events))
		}
		offsets.AddOffset("shops", 0, int64(w.expirable[1]), -1)
	}
	w.retained = max(w.retained, w.expirable[0]-w.r.IntN(4))
	if len(w.revisions) == 0 {
		w.gap = w.retained
	}
	w.logf("retention deletes the records before %d", w.retained)
	w.counts["retention passes"]++
	starts := make([]int64, w.site.partitions)
	for _, partition := range w.partition[:w.retained] {
		starts[partition]++
	}
	for partition, start := range starts {
		offsets.AddOffset("orders", int32(partition), start, -1)
	}
	rig.Check(w.t, must(kadm.NewClient(w.broker.Client).DeleteRecords(w.t.Context(), offsets))(w.t).Error())
}
