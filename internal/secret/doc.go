// Package secret resolves references to secrets, and keeps their values out of what is stored, logged and served.
//
// Jobs, plans and manifests have only references. A node resolves those of a job when it deploys it, because the public
// interfaces take strings, and records with Store.Bind where each string came from. Code that logs in to a server gets
// a Value from Lookup and calls Value.Reveal for each connection or request, so that it follows a rotation. Code that
// stores a message passes it through Redact. Mask hides the credentials that users have written as plain text.
//
// Concurrency: everything may be used from any goroutine. Durability: none.
//
// # When a changed file is read again
//
//   - The URL of S3, Google Cloud Storage or Azure: When a request fails, which is then repeated with the new keys.
//   - AWS's credentials and config files: When one changes.
//   - Other credentials of those stores, such as a key file or a credential_process: Within a minute of a refused
//     request.
//   - HTTP, OpenSearch, schema registries, webhooks, and steps that call a URL: For each request or OAuth 2.0 token.
//   - The login of Kafka, PostgreSQL, MySQL, Redis, MQTT, FTP and SFTP: For each new connection.
//   - The environment of the exec source: Each time the command starts.
//   - Other options and connections, and the parameters of a Go job: When the job starts or restarts.
package secret
