package driver

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/sasl"
	saslkerberos "github.com/twmb/franz-go/pkg/sasl/kerberos"

	"github.com/weirstream/weir/internal/kerberos"
)

// A kerberosMechanism logs in to the KDC for each connection. So it has no tickets to renew, and it notices a new keytab
// or ticket cache.
type kerberosMechanism struct{ keytab, principal, service string }

func newKerberosMechanism(props, jaas map[string]string) kerberosMechanism {
	m := kerberosMechanism{
		principal: credential(props, "sasl.kerberos.principal").Reveal(),
		service:   cmp.Or(props["sasl.kerberos.service.name"], jaas["serviceName"], "kafka"),
	}
	if jaas["useKeyTab"] == "true" || jaas["useKeyTab"] == "" && jaas["useTicketCache"] != "true" {
		m.keytab = cmp.Or(jaas["keyTab"], kerberos.DefaultKeytab())
	}
	m.keytab = cmp.Or(props["sasl.kerberos.keytab"], m.keytab)
	return m
}

// Name implements sasl.Mechanism.
func (kerberosMechanism) Name() string { return gssapi }

// Authenticate implements sasl.Mechanism.
func (m kerberosMechanism) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	client, err := kerberos.Login(m.keytab, m.principal)
	if err != nil {
		return nil, nil, fmt.Errorf("login with Kerberos: %w", err)
	}
	defer client.Destroy() // the session needs only the key of its ticket
	name := client.Credentials.CName().PrincipalNameString()
	if m.principal != "" && m.principal != name && m.principal != name+"@"+client.Credentials.Domain() {
		return nil, nil, fmt.Errorf("the Kerberos ticket cache is that of %s: run kinit %s, or name a keytab", name, m.principal)
	}
	session, first, err := saslkerberos.Auth{Client: client, Service: m.service}.AsMechanism().Authenticate(ctx, host)
	if err != nil {
		return nil, nil, fmt.Errorf("no Kerberos ticket for the service %s at %s: %w", m.service, host, err)
	}
	return session, first, nil
}
