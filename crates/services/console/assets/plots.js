
// A plot shows the value under the pointer or the finger. With the focus, the arrow keys move from point to point.
{
  /** For each plot that shows a value, the index of its point, and the place on the axis that it keeps while the plot grows. */
  const chosen = new Map()
  const values = frame => frame.dataset.values.split("|")
  /** Returns the place of each point on the axis, from 0 to 1. Without `data-shares`, the points are one step of time apart. */
  const shares = frame => frame.dataset.shares?.split("|").map(Number) ?? values(frame).map((_, at, all) => at / (all.length - 1))

  function nearest(frame, place) {
    const distances = shares(frame).map(share => Math.abs(share - place))
    return distances.indexOf(Math.min(...distances))
  }

  function show(frame, index, place) {
    const all = values(frame), at = Math.max(0, Math.min(all.length - 1, index)), share = shares(frame)[at]
    const { now, step, times } = frame.dataset, back = all.length - 1 - at
    const time = document.createElement("span"), value = document.createElement("b"), text = document.createElement("span")
    if (times) time.textContent = times.split("|")[at]
    // A point stands for one step of time, and is named after its start.
    else Object.assign(time.dataset, { ms: (Math.floor(now / step) - back) * step, format: step < 60000 ? "%H:%M:%S" : "%-d %b %H:%M" })
    value.textContent = all[at] || "unknown"
    text.append(time, " ", value)
    dispatchEvent(new CustomEvent("ottla:markup", { detail: text }))
    const output = frame.querySelector("output"), cursor = frame.querySelector(".cursor")
    if (output.textContent != text.textContent) output.replaceChildren(text)
    output.style.left = cursor.style.left = `${share * 100}%`
    output.style.translate = `${-share * 100}%`
    cursor.hidden = false
    chosen.set(frame, { at, place: place ?? share })
  }

  function hide(frame) {
    frame.querySelector("output").replaceChildren()
    frame.querySelector(".cursor").hidden = true
    chosen.delete(frame)
  }

  const on = (name, handle) => document.addEventListener(name, event => {
    const frame = event.target.closest?.(".frame")
    if (frame) handle(frame, event)
  }, true)

  function point(frame, { clientX }) {
    const { left, width } = frame.getBoundingClientRect()
    const place = (clientX - left) / width
    show(frame, nearest(frame, place), place)
  }

  on("pointerdown", point)
  on("pointermove", point)
  // A finger leaves when it is lifted, and its value stays until the plot loses the focus.
  on("pointerleave", (frame, { target, pointerType }) => target == frame && pointerType != "touch" && hide(frame))
  on("focus", frame => show(frame, chosen.get(frame)?.at ?? Infinity, chosen.get(frame)?.place))
  on("blur", hide)
  on("keydown", (frame, event) => {
    const by = { ArrowLeft: -1, ArrowRight: 1, Home: -Infinity, End: Infinity }[event.key]
    if (!by) return
    event.preventDefault()
    show(frame, (chosen.get(frame)?.at ?? values(frame).length - 1) + by)
  })
  addEventListener("ottla:refreshed", () => chosen.forEach(({ place }, frame) => frame.isConnected ? show(frame, nearest(frame, place), place) : chosen.delete(frame)))
}
