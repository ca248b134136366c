package sso

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/weirstream/weir/internal/conns"
)

// loginTimeout is how long a user may take in the browser.
const loginTimeout = 10 * time.Minute

// AwaitBrowser is the command line's end of a login. It returns the query of the first request that has the state.
func AwaitBrowser(ctx context.Context, l net.Listener, state string) (url.Values, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, loginTimeout, errors.New("the browser did not return: log in again"))
	defer cancel()
	answers := make(chan url.Values, 1)
	server := conns.HTTP(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("state") != state {
			http.Error(w, "This is not the login that weir is waiting for.", http.StatusBadRequest)
			return
		}
		fmt.Fprintln(w, "You can close this tab. The terminal shows the result.")
		select {
		case answers <- r.URL.Query():
		default:
		}
	}))
	go server.Serve(l)
	defer server.Close()
	select {
	case answer := <-answers:
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_ = server.Shutdown(ctx) // it lets the response out, and times out on connections that a browser keeps in reserve
		return answer, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
