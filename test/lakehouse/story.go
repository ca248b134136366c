package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// day is the one that the house looks back on.
var day = time.Date(2026, 1, 30, 0, 0, 0, 0, time.UTC)

// A story is a day of three shops: what they send, and what must be found in it. Both come from
// a seed, and the answers from loops over what was made, not from any engine.
type story struct {
	records []*kgo.Record
	prices  []byte            // answer of the competitor's server
	tills   map[string]string // files
	want    map[string]string
}

const users = 500 // who may order

type order struct {
	ID       int    `json:"id"`
	User     string `json:"user"`
	Region   string `json:"region"`
	Product  string `json:"product"`
	Quantity int    `json:"quantity"`
	Price    string `json:"price"`
	At       string `json:"at"`
	cents    int
}

type cartEvent struct {
	User string    `json:"user"`
	Type string    `json:"type"` // add or checkout
	At   time.Time `json:"at"`
}

func money(cents int) string {
	sign := ""
	if cents < 0 {
		sign, cents = "-", -cents
	}
	return fmt.Sprintf("%s%d.%02d", sign, cents/100, cents%100)
}

func (s *story) add(topic, key string, v any) {
	text, ok := v.(string)
	if !ok {
		b, err := json.Marshal(v)
		if err != nil {
			panic(err) // of our own types
		}
		text = string(b)
	}
	s.records = append(s.records, &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(text)})
}

// tell makes a day with n orders.
func tell(seed uint64, n int) *story {
	r := rand.New(rand.NewPCG(seed, 1))
	s := &story{tills: map[string]string{}, want: map[string]string{}}
	s.orders(r, n)
	s.carts(r, n/10)
	s.payments(r, n/10)
	for till := range 5 {
		var b strings.Builder
		for i := range n / 50 {
			fmt.Fprintf(&b, `{"till":"t%d","at":%q,"line":"drawer %d; opened"}`+"\n", till, day.Add(time.Duration(i)*time.Minute).Format(time.RFC3339), i)
		}
		s.tills[fmt.Sprintf("t%d.jsonl", till)] = b.String()
	}
	s.want["lines of till logs"] = fmt.Sprint(5 * (n / 50))
	return s
}

// orders has some that come twice, some that cannot be right, and some that are no orders.
func (s *story) orders(r *rand.Rand, n int) {
	const products = 40
	bad, broken, sent := 0, 0, 0
	customers := map[string]bool{}
	revenue, sum, count := map[string]int{}, [products]int{}, [products]int{}
	for i := range n {
		p := r.IntN(products)
		o := order{ID: i, User: fmt.Sprint("u", r.IntN(users)), Region: []string{"north", "south", "west"}[r.IntN(3)], Product: fmt.Sprintf("p%02d", p), Quantity: 1 + r.IntN(5), cents: 100 + 10*p + r.IntN(50),
			At: day.Add(8*time.Hour + time.Duration(i)*12*time.Hour/time.Duration(n)).Format(time.RFC3339)}
		if r.IntN(100) == 0 {
			o.cents = -o.cents
			bad++
		} else {
			revenue[o.Region] += o.Quantity * o.cents
			customers[o.User] = true
			sum[p] += o.cents
			count[p]++
		}
		o.Price = money(o.cents)
		for range 1 + r.IntN(50)/49 {
			s.add("orders", o.User, o)
			sent++
		}
		if r.IntN(500) == 0 {
			s.add("orders", o.User, fmt.Sprintf(`{"id": %d, "user": `, i))
			broken++
		}
	}
	type price struct {
		SKU   string `json:"sku"`
		Price string `json:"price"`
	}
	var theirs struct {
		Items []price `json:"items"`
	}
	cheaper := 0
	for p := range products {
		cents := 100 + 10*p + r.IntN(60)
		theirs.Items = append(theirs.Items, price{fmt.Sprintf("p%02d", p), money(cents)})
		if cents*count[p] < sum[p] {
			cheaper++
		}
	}
	s.prices, _ = json.Marshal(theirs) //nolint:errcheck // texts
	s.want["orders in bronze, some twice"] = fmt.Sprint(sent)
	s.want["orders in silver, each once"] = fmt.Sprint(n - bad)
	s.want["orders in quarantine"] = fmt.Sprint(bad)
	s.want["records that are no orders"] = fmt.Sprint(broken)
	s.want["products that cost less elsewhere"] = fmt.Sprint(cheaper)
	s.want["products with a competitor's price"] = fmt.Sprint(products)
	spent := 0
	for region, cents := range revenue {
		s.want["revenue "+region] = money(cents)
		spent += cents
	}
	s.want["customers in the index, with what they spent"] = fmt.Sprint(len(customers), " ", money(spent))
}

// carts has one for each user, of which some are never paid.
func (s *story) carts(r *rand.Rand, n int) {
	abandoned := 0
	for i := range n {
		user, at := fmt.Sprint("c", i), day.Add(8*time.Hour+time.Duration(i)*time.Second)
		for range 1 + r.IntN(3) {
			s.add("carts", "", cartEvent{User: user, Type: "add", At: at})
		}
		if r.IntN(4) == 0 {
			abandoned++
			continue
		}
		s.add("carts", "", cartEvent{User: user, Type: "checkout", At: at})
	}
	s.add("carts", "", cartEvent{User: "the last", Type: "checkout", At: day.Add(23 * time.Hour)}) // so that time goes on
	s.want["abandoned carts"] = fmt.Sprint(abandoned)
}

// payments has cards that are used three times within seconds.
func (s *story) payments(r *rand.Rand, n int) {
	frauds, risky := 0, 0
	for i := range n {
		card, at := fmt.Sprint("k", i%200), day.Add(8*time.Hour+time.Duration(i)*20*time.Second) // each again after an hour
		times := 1
		if r.IntN(100) == 0 {
			times = 3
			frauds++
		}
		for k := range times {
			cents, paid := r.IntN(100_000), at.Add(time.Duration(k)*5*time.Second)
			if cents > 80_000 || cents > 50_000 && paid.Hour() >= 18 { // what the model's examples teach
				risky++
			}
			s.add("payments", card, map[string]string{"card": card, "amount": money(cents), "at": paid.Format(time.RFC3339)})
		}
	}
	s.add("payments", "the last", map[string]string{"card": "the last", "amount": "1.00", "at": day.Add(23 * time.Hour).Format(time.RFC3339)}) // so that time goes on
	s.want["risky payments, scored in the stream"], s.want["risky payments, scored at night"] = fmt.Sprint(risky), fmt.Sprint(risky)
	s.want["frauds"] = fmt.Sprint(frauds)
}
