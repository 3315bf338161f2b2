// A certified OpenID Connect provider on loopback. It asks for no password. A person named NAME.GROUP is in that group.
// Arguments: its URL, and the address to which browsers are sent back.
import Provider from "oidc-provider"

const [issuer, back] = process.argv.slice(2)
const provider = new Provider(issuer, {
  clients: [{ client_id: "console", client_secret: "a secret: with + and %", redirect_uris: [back] }],
  claims: { openid: ["sub"], profile: ["groups"], email: ["email"] },
  conformIdTokenClaims: false,
  pkce: { required: () => true },
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, groups: sub.split(".").slice(1) }) }),
  // The library's own pages load a font from the internet.
  features: { devInteractions: { enabled: false } },
  renderError: (context, error) => { context.body = error },
})

provider.use(async (context, next) => {
  if (!context.path.startsWith("/interaction/")) return next()
  const accountId = context.query.person, { params } = await provider.interactionDetails(context.req, context.res)
  if (!accountId) return void (context.body = "<form><label>Person <input name=person></label><button>Continue</button></form>")
  const grant = new provider.Grant({ accountId, clientId: params.client_id })
  grant.addOIDCScope(params.scope)
  const result = { login: { accountId }, consent: { grantId: await grant.save() } }
  context.redirect(await provider.interactionResult(context.req, context.res, result))
})
provider.listen(Number(new URL(issuer).port), "127.0.0.1")
