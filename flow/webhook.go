package flow

import (
	"github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/stream"
)

// webhookSource takes what others send.
var webhookSource = Source{
	Name: "webhook", Doc: "HTTP POST requests, which are acknowledged once they are on disk", Plain: (*Settings).asText, Timed: true, Ticks: true, Refuses: true,
	Why: "an acknowledged request is read once, but a sender that misses the acknowledgement sends it again: a dedupe step on an id from the sender drops the duplicate",
	Settings: []Setting{
		{Name: "address", Type: Text, Required: true, Doc: "where to listen, such as 127.0.0.1:8090. Other machines reach only addresses with a certificate, and a token or an HMAC key"},
		{Name: "path", Type: Text, Required: true, Doc: "the path of the address, such as /orders"},
		bodySetting,
		{Name: "token", Type: Text, Secret: true, Doc: "a token that senders have in the header Authorization: Bearer, \"${secret:NAME}\""},
		{Name: "hmac", Type: Text, Secret: true, Doc: "the key with which senders sign what they send (HMAC with SHA-256), \"${secret:NAME}\""},
		{Name: "signature", Type: Text, Doc: "the header that has the signature; X-Hub-Signature-256 by default"},
		{Name: "certificate", Type: Text, Doc: "file with the certificate for TLS, on the node that listens"},
		{Name: "key", Type: Text, Doc: "file with the certificate's key"},
		{Name: "nodes", Type: Choice, Choices: []string{"ingress"}, Doc: "ingress: all task managers with this label listen, also while the flow does not run; else the one that reads does"},
		{Name: "durable", Type: Choice, Choices: []string{"disk", "store"}, Doc: "when senders hear that a record was taken: when it is on the disk of the node, or with nodes: ingress when the lake's store has it. disk by default"},
		{Name: "quota", Type: Text, Doc: "how much may wait on the disk, such as 500MB; 1GB by default. Then senders hear when to come again"},
	},
	Open: func(s *Settings) stream.Source[[]byte] {
		var o []http.SourceOption
		if s.Has("token") {
			o = append(o, http.Bearer(s.Text("token")))
		}
		if s.Has("hmac") {
			header := "X-Hub-Signature-256"
			if s.Has("signature") {
				header = s.Text("signature")
			}
			o = append(o, http.Signed(s.Text("hmac"), header))
		} else if s.Has("signature") {
			s.Fault("signature", "signature names a header for hmac: give the key, hmac: \"${secret:NAME}\"")
		}
		if s.Has("certificate") || s.Has("key") {
			o = append(o, http.Certificate(s.Text("certificate"), s.Text("key")))
		}
		if s.Text("nodes") == "ingress" {
			o = append(o, http.Ingress())
		}
		if s.Text("durable") == "store" {
			o = append(o, http.InStore())
		}
		return s.quota(http.Listen(s.Text("address"), s.Text("path"), stream.Raw(), o...))
	},
}
