
// Buttons that copy a text: the response of `data-from`, the text in `data-text`, or the element before them.
{
  const SHOWN_MS = 2000

  async function textOf(button) {
    if (!button.dataset.from) return button.dataset.text ?? button.previousElementSibling.textContent
    // A redirection leads to the login page.
    const response = await fetch(button.dataset.from, { redirect: "error" })
    if (!response.ok) throw new Error(response.statusText)
    return new TextDecoder("utf-8", { ignoreBOM: true }).decode(await response.arrayBuffer())
  }

  /** Browsers offer `navigator.clipboard` only with HTTPS or on localhost. Safari demands that it is called during the click. */
  async function copy(text) {
    if (navigator.clipboard && window.ClipboardItem) {
      const blob = text.then(text => new Blob([text], { type: "text/plain" }))
      return navigator.clipboard.write([new ClipboardItem({ "text/plain": blob })])
    }
    const known = await text
    const fill = event => { event.clipboardData.setData("text/plain", known); event.preventDefault() }
    addEventListener("copy", fill)
    const isCopied = document.execCommand("copy")
    removeEventListener("copy", fill)
    if (!isCopied) throw new Error("the browser refuses to copy")
  }

  addEventListener("click", async ({ target }) => {
    const button = target.closest("button.copy")
    if (!button) return
    button.dataset.result = await copy(textOf(button)).then(() => "Copied", () => "Not copied")
    setTimeout(() => delete button.dataset.result, SHOWN_MS)
  })
}
