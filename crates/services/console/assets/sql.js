// The topics beside the SQL editor: a search, their columns on demand, and buttons that put a name into the editor.
{
  const sources = document.querySelector("aside.sources"), editor = document.querySelector("form.sql textarea")
  const search = sources?.querySelector("[type=search]")

  /** Replaces the link to a topic's columns by their list. If that fails, the link stays, and leads to the reason. */
  async function listColumns(link) {
    const response = await fetch(link.href, { redirect: "error" }).catch(() => null)
    const list = response?.ok && new DOMParser().parseFromString(await response.text(), "text/html").getElementById("columns")
    if (list) link.replaceWith(...list.children)
  }

  if (sources) {
    search.hidden = false
    search.addEventListener("input", () => {
      const part = search.value.trim().toLowerCase()
      for (const name of sources.querySelectorAll("summary")) name.parentElement.hidden = !name.textContent.toLowerCase().includes(part)
    })
    sources.addEventListener("toggle", ({ target }) => {
      const link = target.open && target.querySelector("a.columns")
      if (link) listColumns(link)
    }, true)
    sources.addEventListener("click", ({ target }) => {
      const name = target.closest("[data-insert]")?.dataset.insert
      if (!name) return
      // Two quoted names without a space between them would be read as one.
      const gap = editor.value[editor.selectionStart - 1] == "`" ? ", " : ""
      editor.setRangeText(gap + name, editor.selectionStart, editor.selectionEnd, "end")
      editor.dispatchEvent(new Event("input"))
      editor.focus()
    })
    editor.setSelectionRange(editor.value.length, editor.value.length)
  }
}
