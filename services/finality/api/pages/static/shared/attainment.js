// The share of runs that met an objective, as pages show it.

/**
 * Rounds down to one decimal, or to those of the target, so that the figure is on the same side of the target as the exact one.
 * @param {{ attained: number, target: number }} objective Both are percentages.
 */
export function attainedPercent({ attained, target }) {
  const scale = 10 ** Math.max(1, `${target}`.split('.')[1]?.length ?? 0)
  return `${Math.floor(attained * scale + 1e-6) / scale}%`
}
