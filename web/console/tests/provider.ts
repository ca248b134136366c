// Runs oidc-provider, a certified OpenID provider, on loopback.
import { generateKeyPairSync, sign } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import Provider from "oidc-provider";

export const clientSecret = "the secret of the client";

/**
 * accounts has the claims of each subject. While the result has a field change, ID tokens get those claims, and a valid
 * signature.
 */
export async function startProvider(consoleURL, accounts) {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const self = { url: `http://127.0.0.1:${server.address().port}`, close: () => server.close().closeAllConnections() };
  const provider = new Provider(self.url, {
    clients: [{ client_id: "weir", client_secret: clientSecret, redirect_uris: [consoleURL] }],
    jwks: { keys: [privateKey.export({ format: "jwk" })] },
    cookies: { keys: ["the key of the provider's cookies"] },
    pkce: { required: () => true },
    claims: { openid: ["sub"], email: ["email", "email_verified"], profile: ["groups"] },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, email_verified: true, ...accounts[sub] }) }),
  });
  provider.use(async (ctx, next) => {
    await next();
    if (typeof ctx.body === "string") ctx.body = ctx.body.replace(/@import url\(.*?\);/g, ""); // a font on the internet
    if (!self.change || !ctx.body?.id_token) return;
    const [header, payload] = ctx.body.id_token.split(".");
    const claims = { ...JSON.parse(Buffer.from(payload, "base64url")), ...self.change };
    const signed = `${header}.${Buffer.from(JSON.stringify(claims)).toString("base64url")}`;
    ctx.body.id_token = `${signed}.${sign("sha256", Buffer.from(signed), privateKey).toString("base64url")}`;
  });
  server.on("request", provider.callback());
  return self;
}
