
// Colours the editors for SQL and JSON. The field keeps the text, the caret and the undo history, and a layer above it draws the letters.
{
  /** A longer text stays plain, because each key would repaint all of it. */
  const LETTERS_MAX = 30_000
  const KEYWORDS = "all and as asc between by case cast changes create cross delete desc describe distinct drop else emit end except exists explain " +
    "false filter final from full group having hopping if ilike in inner insert intersect interval into is join left like limit materialized not null " +
    "offset on or order outer over partition replace right select session set show stream table then true tumbling union using values view when where window with within"
  const SQL = new RegExp(String.raw`(?<comment>--.*|/\*[^]*?(?:\*/|$))|(?<text>'[^']*'?)|"[^"]*"?|\x60[^\x60]*\x60?|` +
    String.raw`(?<word>\b(?:${KEYWORDS.replaceAll(" ", "|")})\b)|(?<number>\b\d+(?:\.\d+)?\b)|\w+`, "gi")
  const JSON_TOKENS = /(?<word>"(?:[^"\\\n]|\\.)*"(?=\s*:))|(?<text>"(?:[^"\\\n]|\\.)*"?)|(?<number>-?\d[\d.eE+-]*|\b(?:true|false|null)\b)/g

  /**
   * The text is an attribute that the style sheet draws, so that neither a search of the page nor a screen reader meets it twice.
   * @param {string} text
   * @param {string} kind
   * @returns {HTMLSpanElement}
   */
  function token(text, kind) {
    const span = document.createElement("span")
    span.dataset.text = text
    span.dataset.kind = kind
    return span
  }

  /**
   * @param {string} text
   * @param {RegExp} language
   * @returns {HTMLSpanElement[]}
   */
  function tokens(text, language) {
    const spans = []
    let end = 0
    for (const match of text.matchAll(language)) {
      const kind = Object.entries(match.groups ?? {}).find(([, found]) => found)?.[0]
      if (!kind) continue
      spans.push(token(text.slice(end, match.index), ""), token(match[0], kind))
      end = match.index + match[0].length
    }
    // A field shows an empty last line, and a block does not.
    return [...spans, token(`${text.slice(end)}\n`, "")]
  }

  /**
   * @param {HTMLTextAreaElement} field
   * @returns {void}
   */
  function colour(field) {
    const layer = document.createElement("span")
    layer.className = "colours"
    layer.ariaHidden = "true"
    field.after(layer)
    const align = () => {
      layer.style.width = `${field.getBoundingClientRect().width - (field.offsetWidth - field.clientWidth)}px`
      layer.scrollTop = field.scrollTop
    }
    const paint = () => {
      const language = field.closest("form.sql") ? SQL : /^\s*[[{]/.test(field.value) && JSON_TOKENS
      const spans = language && field.value && field.value.length <= LETTERS_MAX ? tokens(field.value, language) : []
      field.classList.toggle("coloured", spans.length > 0)
      layer.replaceChildren(...spans)
      align()
    }
    field.addEventListener("input", paint)
    field.addEventListener("scroll", align)
    // A browser puts the typed text back into a page to which a person returns.
    addEventListener("pageshow", paint)
    new ResizeObserver(align).observe(field)
    paint()
  }

  for (const field of document.querySelectorAll("form.sql textarea, .typed textarea, .tall textarea")) {
    if (field instanceof HTMLTextAreaElement && !matchMedia("(forced-colors: active)").matches) colour(field)
  }
}
