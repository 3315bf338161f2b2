// A page is a URL. It stays current by fetching that URL again and putting in what differs.
"use strict"
{
  const REFRESH_MS = 2000, MORE_MS = 250, ROWS_MAX = 1000
  const root = document.documentElement
  let waiting, latest = 0

  /** Returns the document at a URL, or null if the console does not respond. */
  async function load(url) {
    try {
      const response = await fetch(url, { headers: { "x-refresh": "1" } })
      // The session has ended, and the login page is at another address.
      if (response.status == 401 || response.redirected && new URL(response.url).pathname != new URL(url, location).pathname) location.reload()
      const page = new DOMParser().parseFromString(await response.text(), "text/html")
      dispatchEvent(new CustomEvent("ottla:markup", { detail: page }))
      root.toggleAttribute("data-stale", !page.querySelector("main"))
      return page.querySelector("main") && page
    } catch {
      root.toggleAttribute("data-stale", true)
      return null
    }
  }

  async function refresh() {
    clearTimeout(waiting)
    if (document.hidden || document.body.hasAttribute("data-still")) return
    const turn = ++latest, page = await load(location.href)
    if (turn != latest) return
    // An error page has given way to a page that takes care of itself.
    if (page?.body.hasAttribute("data-still")) return location.reload()
    if (page) patch(document.querySelector("main"), page.querySelector("main"))
    dispatchEvent(new Event("ottla:refreshed"))
    waiting = setTimeout(refresh, REFRESH_MS)
  }

  const isSelected = node => !getSelection().isCollapsed && getSelection().containsNode(node, true)
  const isAlike = (old, next) => old.nodeName == next.nodeName && old.id == next.id

  /** Makes `old` equal to `next`. Forms, and what is focused, selected or open, stay as they are. */
  function patch(old, next) {
    if (old.isEqualNode(next)) return
    if (!old.matches) return void (isSelected(old) || (old.data = next.data))
    if (old.matches("form, details[open], dialog, .readout") || old == document.activeElement && old.matches("a, button, summary")) return
    if (old.matches("tbody") && (old.matches(":hover, :focus-within") || isSelected(old))) return patchRows(old, next)
    if (old.matches(".move")) slide(old, next)
    for (const { name } of [...old.attributes]) if (!next.hasAttribute(name)) old.removeAttribute(name)
    for (const { name, value } of next.attributes) if (old.getAttribute(name) != value) old.setAttribute(name, value)
    const olds = [...old.childNodes], nexts = [...next.childNodes]
    // Matching from both ends keeps a form in its place when a block appears above it.
    while (olds.length && nexts.length && isAlike(olds[0], nexts[0])) patch(olds.shift(), nexts.shift())
    let anchor = null
    while (olds.length && nexts.length && isAlike(olds.at(-1), nexts.at(-1))) patch(anchor = olds.pop(), nexts.pop())
    if (olds.some(node => node.contains(document.activeElement) || isSelected(node))) return
    for (const node of olds) node.remove()
    for (const node of nexts) old.insertBefore(node, anchor)
  }

  /** Rows under the pointer or with the focus keep their order. A row is known by its first cell. */
  function patchRows(old, next) {
    const name = row => row.cells[0]?.textContent, rows = new Map()
    for (const row of next.rows) rows.set(name(row), [...rows.get(name(row)) ?? [], row])
    for (const row of old.rows) {
      const same = rows.get(name(row))?.shift()
      if (same) patch(row, same)
    }
  }

  /** A plot whose points have moved by one step glides there. */
  function slide(old, next) {
    const heights = plot => plot.lastChild.getAttribute("d").match(/,[\d.]+/g) ?? []
    const [before, after] = [heights(old), heights(next)]
    if (before.length < 9 || before.slice(1, 9).join() != after.slice(0, 8).join() || matchMedia("(prefers-reduced-motion)").matches) return
    old.animate({ transform: [`translateX(${400 / after.length}px)`, "none"] }, 600)
  }

  /** Adds to a list what the URL in its `data-more` has, for as long as there is such a URL. */
  async function more(list) {
    while (list.dataset.more) {
      const page = document.hidden ? null : await load(list.dataset.more), next = page?.getElementById(list.id)
      if (!list.dataset.more) return
      if (page && !next) return document.querySelector("main").append(...page.querySelectorAll(".problem"))
      if (next) {
        const isAtStart = list.dataset.at == "start"
        list[isAtStart ? "prepend" : "append"](...next.children)
        while (list.children.length > ROWS_MAX) list[isAtStart ? "lastElementChild" : "firstElementChild"].remove()
        if (next.dataset.more) list.dataset.more = next.dataset.more; else delete list.dataset.more
        for (const status of page.querySelectorAll("[id][data-status]")) {
          const old = document.getElementById(status.id)
          if (old?.contains(document.activeElement) && list.dataset.more) patch(old, status); else old?.replaceWith(status)
        }
      }
      await new Promise(resolve => setTimeout(resolve, next ? MORE_MS : REFRESH_MS))
    }
  }

  function step(by) {
    const rows = [...document.querySelectorAll("main tbody tr, main .record, main .findings li")].filter(row => row.querySelector("a, summary"))
    const at = rows.findIndex(row => row.contains(document.activeElement))
    rows[Math.max(0, Math.min(rows.length - 1, at + by))]?.querySelector("a, summary").focus()
  }

  let isGoing = false
  const keys = {
    "/": () => (document.querySelector("main [type=search]") ?? document.getElementById("jump"))?.focus(),
    j: () => step(1),
    k: () => step(-1),
    g: () => { isGoing = true },
    d: () => localStorage.setItem("dense", root.toggleAttribute("data-dense")),
    "?": () => document.getElementById("keys")?.showModal(),
  }
  addEventListener("keydown", event => {
    if (event.key == "Enter" && (event.ctrlKey || event.metaKey)) return event.target.closest("form.sql")?.requestSubmit()
    if (event.ctrlKey || event.metaKey || event.altKey) return
    if (event.target.matches("input, textarea, select")) return void (event.key == "Escape" && event.target.blur())
    const section = isGoing && [...document.querySelectorAll("nav a[data-key]")].find(link => link.dataset.key == event.key)
    isGoing = false
    if (section) return section.click()
    if (Object.hasOwn(keys, event.key)) { event.preventDefault(); keys[event.key]() }
  })

  // A list follows its search field while a person types.
  addEventListener("input", ({ target: { form } }) => {
    if (!form?.hasAttribute("data-live") || document.body.hasAttribute("data-still")) return
    const query = new URLSearchParams([...new FormData(form)].filter(([, value]) => value))
    history.replaceState(null, "", query.size ? `?${query}` : location.pathname)
    // Rows under the pointer would keep the result of the earlier search.
    for (const rows of document.querySelectorAll("main tbody:hover")) rows.id = "outdated"
    clearTimeout(waiting)
    waiting = setTimeout(refresh, 80)
  })
  addEventListener("click", ({ target }) => {
    if (target.closest("[data-stop]")) for (const list of document.querySelectorAll("[data-more]")) delete list.dataset.more
  })
  addEventListener("visibilitychange", refresh)

  root.toggleAttribute("data-dense", localStorage.getItem("dense") == "true")
  document.querySelectorAll("[id][data-more]").forEach(more)
  waiting = setTimeout(refresh, REFRESH_MS)
}
