package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/connectors/webrequest"
	"github.com/weirstream/weir/stream/spi"
)

// A rowForm makes a request of a row.
type rowForm struct {
	url      string
	template *webrequest.Template // nil if all rows have the same URL
	column   string               // of the body; "" for the row's object
}

// readRowForm returns nil for a sink that sends whole batches.
func readRowForm(o option.Set) (form *rowForm, err error) {
	if !o.Switch("url_per_row") && !o.Has("body_column") {
		return nil, nil
	}
	form = &rowForm{url: o.Text("url"), column: o.Text("body_column")}
	if o.Switch("url_per_row") {
		form.template, err = webrequest.ParseTemplate(form.url)
	}
	return form, err
}

func (f *rowForm) request(row []byte) (url string, body []byte, err error) {
	var members webrequest.Row
	if err := json.Unmarshal(row, &members); err != nil {
		return "", nil, fmt.Errorf("the row is not an object: %w", err)
	}
	url, body = f.url, row
	if f.column != "" {
		text, ok := members.Value(f.column)
		if !ok {
			return "", nil, fmt.Errorf("the body, %s, is null or missing", f.column)
		}
		body = []byte(text)
	}
	if f.template != nil {
		url, err = f.template.Fill(members.Value)
	}
	return url, body, err
}

func (f *rowForm) check(row []byte) error {
	_, _, err := f.request(row)
	return err
}

// A rowSender sends the rows of a staged batch one by one, in order. A retry continues at the row that failed, or else
// a batch would never get past a rate limit that is lower than its size.
type rowSender struct {
	*poster
	form *rowForm

	key      string  // of the batch that is being sent
	outcomes []error // of its first rows: nil, or why the row is rejected
}

func (s *rowSender) send(ctx context.Context, key string, batch []byte) error {
	rows, err := outbox.Rows(batch)
	if err != nil {
		return err
	}
	if key != s.key {
		s.key, s.outcomes = key, nil
	}
	var fatal error // a rejection that all further rows would get
	for i := len(s.outcomes); i < len(rows); i++ {
		var why error
		switch {
		case string(rows[i]) == outbox.Taken:
		case fatal != nil:
			why = fatal
		default:
			why, err = s.sendRow(ctx, fmt.Sprint(key, "-", i), rows[i])
			switch {
			case errors.Is(err, spi.ErrStop):
				why, fatal = err, err
			case err != nil && i > 0: // the batch as a whole is not spi.ErrNotSent
				return errors.New(err.Error())
			case err != nil:
				return err
			}
		}
		s.outcomes = append(s.outcomes, why)
	}
	s.key = ""
	return rejectedRows(s.outcomes)
}

// sendRow returns why this row is rejected, or else an error that is not about the row.
func (s *rowSender) sendRow(ctx context.Context, key string, row []byte) (why, err error) {
	url, body, why := s.form.request(row) // the options may have changed since the row was staged
	if why == nil {
		_, err = s.exchange(ctx, url, s.contentType(), key, body)
		no, ok := errors.AsType[*refused](err)
		gone := ok && s.form.template != nil && (no.status == http.StatusNotFound || no.status == http.StatusGone)
		if !ok || !gone && !no.BlamesContent() {
			return nil, err
		}
		why = no
	}
	if s.drops() {
		s.env.Drop(1, why)
		return nil, nil
	}
	return why, nil
}

func rejectedRows(outcomes []error) error {
	rejected := new(spi.RowsError)
	for i, why := range outcomes {
		if why != nil {
			rejected.Rows, rejected.Each = append(rejected.Rows, i), append(rejected.Each, why)
		}
	}
	if rejected.Rows == nil {
		return nil
	}
	rejected.Err = rejected.Each[0]
	return rejected
}
